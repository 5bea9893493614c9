# from: install-mcr: write the record
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/var/lib/launchpad/owned.json' '0600' 'root:root' 'c28c61dc1f181193df9daf794800003c1c58aef105953033532e03bfacd1259b'
# stdin: {\n  "files": {\n    "/etc/apt/sources.list.d/mirantis.sources": "67f1d76ec204ff29010b201df4b716f4b9cadbca87624f9cf761d910608088a6"\n  },\n  "packages": [\n    "containerd.io",\n    "docker-ee",\n    "docker-ee-cli"\n  ]\n}\n

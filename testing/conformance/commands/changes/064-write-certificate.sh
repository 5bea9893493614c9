# from: install-mke-certificates: write
# script: crates/product/src/mke/scripts/write_certificate.sh
# user: root
# args: 'ca.pem'
# stdin: -----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n

//! Schema of `spec.mcr`, `spec.mke` and `spec.msr`.

use super::{Block, Key, Kind, Stack, Support, key, switch};

const fn without_effect(name: &'static str, kind: Kind, about: &'static str) -> Key {
    key(name, kind, about).support(Support::NoEffect)
}

pub(crate) static MCR: Block = Block {
    name: "mcr",
    title: "The container engine",
    about: "The container runtime of all hosts.",
    keys: &[
        key(
            "channel",
            Kind::Channel,
            "channel of the MCR package repository (`stable`, `stable-25.0`); it decides the version",
        )
        .required_for_mke()
        .example("stable-25.0"),
        key(
            "packages",
            Kind::Packages,
            "for `kind: swarm` without a channel: the packages that a host without an engine gets from \
             its own repositories. An entry can have a version, in the package manager's syntax",
        )
        .newer()
        .otherwise("`docker.io` on Debian and Ubuntu")
        .example("[docker-ce, docker-ce-cli, containerd.io]"),
        key("repoURL", Kind::Url, "root of the package repository")
            .needs(Stack::Mcr)
            .value("https://repos.mirantis.com")
            .example("https://packages.example.net"),
        key(
            "repoKeys",
            Kind::Fingerprints,
            "fingerprints of the keys that may sign the packages. By default, the Mirantis repository \
             must use its published key; other repositories can use any key",
        )
        .needs(Stack::Mcr)
        .example("[DD911E995A64A202E85907D6BC14F10B6D085F96]"),
        key(
            "installURLWindows",
            Kind::Text,
            "the vendor's engine installer for Windows: a URL that the hosts download, or a local \
             file",
        )
        .value("https://get.mirantis.com/install.ps1")
        .needs(Stack::Mke)
        .example("./install.ps1"),
        key(
            "installURLWindowsChecksum",
            Kind::Sha256,
            "SHA-256 that the Windows installer must have",
        )
        .needs(Stack::Mke)
        .example("9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"),
        key(
            "license",
            Kind::Secret,
            "text of the engine's license. It is written to every host, and engines read it when they \
             start",
        )
        .needs(Stack::Mcr)
        .example("\"${MCR_LICENSE}\""),
        switch(
            "prune",
            "`reset` also removes the engine's data and `daemon.json`",
        )
        .needs(Stack::Mcr),
        key(
            "swarmInstallFlags",
            Kind::Flags,
            "flags of `docker swarm init`; used only when the swarm is created",
        )
        .example("[--default-addr-pool=172.30.0.0/16]"),
        key(
            "swarmUpdateCommands",
            Kind::Texts,
            "`docker` subcommands to run on the leader after the swarm is created",
        )
        .example("[swarm update --cert-expiry 720h]"),
        without_effect(
            "additionalRuntimes",
            Kind::Text,
            "set runtimes in `mcrConfig`",
        )
        .example("nvidia"),
        without_effect(
            "defaultRuntime",
            Kind::Text,
            "set runtimes in `mcrConfig`",
        )
        .example("runc"),
        without_effect(
            "installScriptRemoteDirLinux",
            Kind::Text,
            "packages come from `repoURL`",
        )
        .example("/tmp"),
        without_effect(
            "installURLWindowsAllowUnsigned",
            Kind::Switch,
            "no signature is verified; use `installURLWindowsChecksum`",
        )
        .needs(Stack::Mke)
        .example("true"),
        without_effect("forceUpgrade", Kind::Switch, "use `spec.update.mcr`").example("true"),
        without_effect(
            "installRecommends",
            Kind::Switch,
            "the settings of the host's package manager apply",
        )
        .example("true"),
    ],
    former: &[
        (
            "version",
            "the version is part of `channel` now, as in `stable-25.0.9`",
        ),
        ("installURLLinux", "remove it: packages come from `repoURL`"),
        ("installURL", "remove it: packages come from `repoURL`"),
        (
            "metrics",
            "remove it: engine settings belong in a host's `mcrConfig`",
        ),
        (
            "config",
            "engine settings belong in a host's `mcrConfig`",
        ),
        (
            "daemonConfig",
            "engine settings belong in a host's `mcrConfig`",
        ),
    ],
};

const IMAGE_REPO: &str = "docker.io/mirantis";
const CA: &str = "certificate of the CA";
const CERT: &str = "certificate of the server";
const KEY: &str = "private key of the server";

pub(crate) static MKE: Block = Block {
    name: "mke",
    title: "Mirantis Kubernetes Engine",
    about: "Mirantis Kubernetes Engine.",
    keys: &[
        key(
            "version",
            Kind::Version,
            "version of MKE. Raise it to upgrade; a downgrade is an error",
        )
        .required()
        .example("3.8.8"),
        key(
            "imageRepo",
            Kind::Text,
            "repository of the images. Images from another registry are pulled on every host and \
             retagged",
        )
        .value(IMAGE_REPO)
        .example("registry.example.net/mirantis"),
        key(
            "adminUsername",
            Kind::Secret,
            "name of the administrator, or `--admin-username` in `installFlags` or `upgradeFlags`; \
             two different values are an error",
        )
        .example("admin"),
        key(
            "adminPassword",
            Kind::Secret,
            "the administrator's password, or `--admin-password` in `installFlags` or `upgradeFlags`. \
             If it is not set, the installer generates one",
        )
        .example("\"${MKE_ADMIN_PASSWORD}\""),
        key(
            "installFlags",
            Kind::Flags,
            "flags of the installer. launchpad also reads `--san`, `--controller-port`, `--pod-cidr` \
             and `--swarm-only`. Without `--san`, the addresses of all managers are used, with a \
             warning",
        )
        .example("[--san=mke.example.net, --controller-port=8443]"),
        key("upgradeFlags", Kind::Flags, "flags of the upgrade. `--manual-worker-upgrade` leaves the workers to you; with `=false`, the installer upgrades them without a drain")
            .example("[--manual-worker-upgrade]"),
        key(
            "configFile",
            Kind::File,
            "TOML file with the MKE configuration",
        )
        .example("./mke.toml"),
        key(
            "configData",
            Kind::Secret,
            "content of `configFile`; ignored if that is set",
        )
        .example("\"[scheduling_configuration]\""),
        key(
            "licenseFilePath",
            Kind::File,
            "MKE license",
        )
        .example("./mke.lic"),
        key(
            "caCertPath",
            Kind::File,
            "certificate of the CA that issued your server certificate for MKE",
        )
        .example("./ca.pem"),
        key("certPath", Kind::File, CERT).example("./cert.pem"),
        key("keyPath", Kind::File, KEY).example("./key.pem"),
        key("caCertData", Kind::Secret, CA).example("\"${MKE_CA}\""),
        key("certData", Kind::Secret, CERT).example("\"${MKE_CERT}\""),
        key("keyData", Kind::Secret, KEY).example("\"${MKE_KEY}\""),
        key("cloud", Kind::One(&CLOUD), "the cloud that the cluster runs in")
            .example("{provider: azure}"),
        key(
            "nodesHealthRetry",
            Kind::Number(0, u32::MAX),
            "if above 0, wait after a change until MKE reports every node as ready. Timeout: 10 s for \
             each retry, at least 30 s. Requires `adminUsername` and `adminPassword`",
        )
        .value("0")
        .example("3"),
    ],
    former: &[
        ("licenseFile", "it is called `licenseFilePath`"),
        (
            "license",
            "give the path of the file as `licenseFilePath`",
        ),
        ("username", "it is called `adminUsername`"),
        ("password", "it is called `adminPassword`"),
        ("san", "it is a flag: `installFlags: [--san=…]`"),
        ("sans", "it is a flag: `installFlags: [--san=…]`"),
        ("podCIDR", "it is a flag: `installFlags: [--pod-cidr=…]`"),
        (
            "serviceCIDR",
            "it is a flag: `installFlags: [--service-cluster-ip-range=…]`",
        ),
        (
            "controllerPort",
            "it is a flag: `installFlags: [--controller-port=…]`",
        ),
        ("config", "it is called `configData`, or `configFile`"),
    ],
};

/// The `spec.mke.cloud` block.
pub(crate) static CLOUD: Block = Block {
    name: "cloud",
    title: "Cloud provider",
    about: "The cloud that the cluster runs in.",
    keys: &[
        key(
            "provider",
            Kind::Text,
            "value of the installer's `--cloud-provider`: `azure`, `openstack`, `aws`, …",
        )
        .required()
        .example("azure"),
        key(
            "configFile",
            Kind::File,
            "configuration file for `azure` or `openstack`. It is written to \
             `/etc/kubernetes/azure.json` or `openstack.conf` on every host, and MKE reads it when \
             its containers start",
        )
        .example("./azure.json"),
        key(
            "configData",
            Kind::Secret,
            "content of `configFile`; ignored if that is set",
        )
        .example("\"{}\""),
    ],
    former: &[("name", "it is called `provider`")],
};

pub(crate) static MSR: Block = Block {
    name: "msr",
    title: "Mirantis Secure Registry",
    about: "Mirantis Secure Registry 2.",
    keys: &[
        key("version", Kind::Version, "version of MSR 2")
            .required()
            .example("2.9.28"),
        key("imageRepo", Kind::Text, "repository of the images")
            .value(IMAGE_REPO)
            .example("registry.example.net/mirantis"),
        key("installFlags", Kind::Flags, "flags of the installer")
            .example("[--ucp-insecure-tls, --replica-https-port=4443]"),
        key("upgradeFlags", Kind::Flags, "flags of the upgrade").example("[--debug]"),
        key(
            "replicaIDs",
            Kind::Word(&["random", "sequential"]),
            "how replicas are numbered",
        )
        .value("random")
        .example("sequential"),
        key("caCertPath", Kind::File, CA).example("./msr-ca.pem"),
        key("certPath", Kind::File, CERT).example("./msr-cert.pem"),
        key("keyPath", Kind::File, KEY).example("./msr-key.pem"),
        key("caCertData", Kind::Secret, CA).example("\"${MSR_CA}\""),
        key("certData", Kind::Secret, CERT).example("\"${MSR_CERT}\""),
        key("keyData", Kind::Secret, KEY).example("\"${MSR_KEY}\""),
    ],
    former: &[("replicas", "set `role: msr` on one host for each replica")],
};

//! Schema of `spec.mcr`, `spec.mke` and `spec.msr`.

use super::{Block, Key, Kind, Support, key, switch};

const fn without_effect(name: &'static str, kind: Kind, about: &'static str) -> Key {
    key(name, kind, about).support(Support::NoEffect)
}

pub(crate) static MCR: Block = Block {
    name: "mcr",
    title: "Mirantis Container Runtime",
    about: "The container runtime of all hosts.",
    keys: &[
        key(
            "channel",
            Kind::Channel,
            "channel of the package repository (`stable`, `stable-25.0`); it decides the version",
        )
        .required()
        .example("stable-25.0"),
        key("repoURL", Kind::Url, "root of the package repository")
            .value("https://repos.mirantis.com")
            .example("https://packages.example.net"),
        key(
            "repoKeys",
            Kind::Fingerprints,
            "fingerprints of the keys that may sign its packages; hosts refuse a repository with another one. By default, \
             `https://repos.mirantis.com` has to have the published key, and a repository of your own any",
        )
        .example("[DD911E995A64A202E85907D6BC14F10B6D085F96]"),
        key(
            "installURLWindows",
            Kind::Text,
            "the vendor's installer of the engine for Windows hosts: a URL, which they fetch, or a file of this machine",
        )
        .value("https://get.mirantis.com/install.ps1")
        .example("./install.ps1"),
        key(
            "installURLWindowsChecksum",
            Kind::Sha256,
            "SHA-256 of that installer: Windows hosts run no other one",
        )
        .example("9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"),
        key(
            "license",
            Kind::Secret,
            "license of the engine, the text itself. Every host gets it; engines read it when they start",
        )
        .example("\"${MCR_LICENSE}\""),
        switch(
            "prune",
            "`reset` also removes the engine's data and `daemon.json`",
        ),
        key(
            "swarmInstallFlags",
            Kind::Flags,
            "added to `docker swarm init`; read only when the swarm is made",
        )
        .example("[--default-addr-pool=172.30.0.0/16]"),
        key(
            "swarmUpdateCommands",
            Kind::Texts,
            "commands that follow `docker` on the leader, right after the swarm was made",
        )
        .example("[swarm update --cert-expiry 720h]"),
        without_effect(
            "additionalRuntimes",
            Kind::Text,
            "nothing reads it; runtimes belong into `mcrConfig` of a host",
        )
        .example("nvidia"),
        without_effect(
            "defaultRuntime",
            Kind::Text,
            "nothing reads it; runtimes belong into `mcrConfig` of a host",
        )
        .example("runc"),
        without_effect(
            "installScriptRemoteDirLinux",
            Kind::Text,
            "nothing reads it; packages come from `repoURL`",
        )
        .example("/tmp"),
        without_effect("forceUpgrade", Kind::Switch, "nothing reads it").example("true"),
        without_effect(
            "installRecommends",
            Kind::Switch,
            "what packages recommend is installed as the host's package manager is set up",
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
            "remove it: settings of the engine belong into `mcrConfig` of a host",
        ),
        (
            "config",
            "settings of the engine belong into `mcrConfig` of a host",
        ),
        (
            "daemonConfig",
            "settings of the engine belong into `mcrConfig` of a host",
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
            "version of MKE. A newer one than is installed is an upgrade, an older one an error",
        )
        .required()
        .example("3.8.8"),
        key(
            "imageRepo",
            Kind::Text,
            "where images come from. From another repository they are pulled to every host and named \
             as MKE knows them",
        )
        .value(IMAGE_REPO)
        .example("registry.example.net/mirantis"),
        key(
            "adminUsername",
            Kind::Secret,
            "the administrator. You can also give it as `--admin-username` in `installFlags` or \
             `upgradeFlags`; two different values are an error",
        )
        .example("admin"),
        key(
            "adminPassword",
            Kind::Secret,
            "the administrator's password, or `--admin-password` in `installFlags` or \
             `upgradeFlags`. Set it: the installer makes up a password of its own otherwise, and \
             prints it",
        )
        .example("\"${MKE_ADMIN_PASSWORD}\""),
        key(
            "installFlags",
            Kind::Flags,
            "flags of the installer. Also read: `--san`, `--controller-port`, `--pod-cidr`, \
             `--swarm-only`. Without `--san`, the addresses of all managers are used, with a warning",
        )
        .example("[--san=mke.example.net, --controller-port=8443]"),
        key("upgradeFlags", Kind::Flags, "flags of the upgrade")
            .example("[--manual-worker-upgrade]"),
        key(
            "configFile",
            Kind::File,
            "file of the TOML that the installer reads",
        )
        .example("./mke.toml"),
        key(
            "configData",
            Kind::Secret,
            "the same as a text; the file wins",
        )
        .example("\"[scheduling_configuration]\""),
        key(
            "licenseFilePath",
            Kind::File,
            "license of MKE",
        )
        .example("./mke.lic"),
        key(
            "caCertPath",
            Kind::File,
            "your server certificate for MKE: file of the certificate of its CA. All three parts, \
             or none",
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
            "above 0: after a change, wait until MKE itself calls every node ready. The number sets \
             how long: 10 seconds for each retry, and at least 30 seconds. \
             Needs `adminUsername` and `adminPassword`",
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
            "name of the cloud, as `--cloud-provider` of the installer takes it: `azure`, `openstack`, `aws`, …",
        )
            .required()
            .example("azure"),
        key(
            "configFile",
            Kind::File,
            "file of the provider's configuration, for `azure` and `openstack`: every host gets it as \
             `/etc/kubernetes/azure.json` or `openstack.conf`. MKE reads a changed file when its containers start",
        )
        .example("./azure.json"),
        key(
            "configData",
            Kind::Secret,
            "the same as a text; the file wins",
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
        key("imageRepo", Kind::Text, "where images come from")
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
    former: &[(
        "replicas",
        "give as many hosts as you want replicas the role `msr`",
    )],
};

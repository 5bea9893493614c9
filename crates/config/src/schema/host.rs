//! Schema of `spec.hosts[]`, `spec.hostDefaults` and host hooks.

use super::connection::{LOCALHOST, OPEN_SSH, SSH, WIN_RM};
use super::{Block, Key, Kind, Stack, key, switch};

pub(crate) static HOST: Block = Block {
    name: "host",
    title: "Host",
    about: "A machine of the cluster: its role, exactly one connection block, and its settings.",
    keys: &[
        key(
            "role",
            Kind::Word(&["manager", "worker", "msr"]),
            "role of the host in the cluster",
        )
        .required()
        .own()
        .example("manager"),
        key(
            "name",
            Kind::HostName,
            "unique short name, used instead of the address in commands and messages",
        )
        .newer()
        .own()
        .example("db1"),
        key(
            "ssh",
            Kind::One(&SSH),
            "connect with the built-in SSH client. A host has exactly one of the four connection \
             blocks",
        )
        .example("{address: 10.0.0.11, user: ops}"),
        key(
            "openSSH",
            Kind::One(&OPEN_SSH),
            "connect with the system's `ssh`",
        )
        .example("{address: worker-2}"),
        key(
            "winRM",
            Kind::One(&WIN_RM),
            "connect with Windows Remote Management",
        )
        .example("{address: 10.0.0.30}"),
        key(
            "localhost",
            Kind::One(&LOCALHOST),
            "the host is the machine that runs launchpad",
        )
        .own()
        .example("{enabled: true}"),
        key(
            "privateInterface",
            Kind::LongText,
            "interface for traffic between nodes. By default, that of the first route to a private \
             network, or else of the default route. A plain swarm prefers the network that its \
             hosts share",
        )
        .otherwise("detected")
        .example("ens5"),
        key(
            "swarmAddress",
            Kind::Address,
            "address at which other nodes reach this one, without a port",
        )
        .otherwise("the internal address")
        .own()
        .example("10.1.0.11"),
        key(
            "mcrConfig",
            Kind::Free,
            "settings of the engine, as in `daemon.json`. See [below](#mcrconfig)",
        )
        .value("{}")
        .example("{debug: true, log-opts: {max-size: 10m}}"),
        key(
            "environment",
            Kind::Variables,
            "variables for `/etc/environment`. Those that end in `_PROXY` or `_proxy` also apply to \
             the engine, and to every command of the run. A value must be one line without `#`",
        )
        .value("{}")
        .example("{HTTPS_PROXY: \"http://proxy.example.net:3128\"}"),
        key(
            "labels",
            Kind::Labels,
            "labels of the swarm node. See [below](#labels)",
        )
        .newer()
        .value("{}")
        .example("{zone: east}"),
        key(
            "hooks",
            Kind::One(&HOOKS),
            "commands to run before and after an operation. See [below](#hooks)",
        )
        .example("{apply: {before: [uptime]}}"),
        key(
            "files",
            Kind::Many(&FILE),
            "files to write to the host. See [below](#files)",
        )
        .newer()
        .example("[{dst: /etc/site/ca.crt, src: ./ca.crt}]"),
        key(
            "imageDir",
            Kind::Path,
            "local directory with archives from `docker save`. An archive is loaded if the host lacks \
             one of its images",
        )
        .needs(Stack::Mke)
        .example("./images"),
        switch(
            "sudodocker",
            "run hooks that begin with `docker` through sudo, even if the login user may use the \
             engine without it",
        ),
        switch(
            "sudooverride",
            "use `sudo -n` without testing it first",
        ),
        key(
            "sudoPassword",
            Kind::Secret,
            "password of the login user, if sudo asks for it",
        )
        .example("\"${SUDO_PASSWORD}\""),
        switch(
            "mcrupgradeskip",
            "never upgrade the engine of this host",
        )
        .needs(Stack::Mcr),
    ],
    former: &[
        (
            "address",
            "put it into a connection block: `ssh: {address: …}`",
        ),
        ("user", "put it into the connection block: `ssh: {user: …}`"),
        (
            "sshPort",
            "put it into the connection block: `ssh: {port: …}`",
        ),
        (
            "sshKeyPath",
            "put it into the connection block: `ssh: {keyPath: …}`",
        ),
        ("engineConfig", "it is called `mcrConfig` now"),
        (
            "roles",
            "a host has one role: write `role: manager` or `role: worker`",
        ),
        (
            "type",
            "it is called `role`, and is `manager`, `worker` or `msr`",
        ),
        (
            "taints",
            "remove it: set taints of nodes with `kubectl taint`",
        ),
    ],
};

pub(crate) static HOST_DEFAULTS: Block = Block {
    name: "hostDefaults",
    title: "Settings of several hosts",
    about: "Defaults for the settings that a host does not set itself.",
    keys: &[
        key("all", Kind::Shared(&HOST), "settings of all hosts")
            .example("{ssh: {user: ops, keyPath: ~/.ssh/id_ed25519}}"),
        key(
            "manager",
            Kind::Shared(&HOST),
            "settings of the hosts with this role; they override `all`",
        )
        .example("{mcrConfig: {log-opts: {max-size: 50m}}}"),
        key(
            "worker",
            Kind::Shared(&HOST),
            "settings of the hosts with this role; they override `all`",
        )
        .example("{mcrConfig: {log-opts: {max-size: 10m}}}"),
        key(
            "msr",
            Kind::Shared(&HOST),
            "settings of the hosts with this role; they override `all`",
        )
        .example("{imageDir: ./images}"),
    ],
    former: &[
        ("managers", "it is called `manager`, like the role"),
        ("workers", "it is called `worker`, like the role"),
        ("hosts", "it is called `all`"),
    ],
};

pub(crate) static FILE: Block = Block {
    name: "file",
    title: "File",
    about: "A file to write to the host, with either `src` or `data`. An entry with only `dst` keeps an existing file as it is.",
    keys: &[
        key(
            "dst",
            Kind::HostPath,
            "absolute path on the host, with the file name",
        )
        .required()
        .example("/etc/site/ca.crt"),
        key(
            "src",
            Kind::File,
            "local file with the content, up to 16 MiB",
        )
        .example("./ca.crt"),
        key("data", Kind::Secret, "the content, instead of `src`").example("\"${SITE_TOKEN}\""),
        key(
            "perm",
            Kind::Mode,
            "permissions, always octal. Not on Windows",
        )
        .otherwise("unchanged; 0600 for a new file")
        .example("\"0644\""),
        key(
            "user",
            Kind::User,
            "name or id of the owner. Not on Windows",
        )
        .otherwise("unchanged; root for a new file")
        .example("ops"),
        key(
            "group",
            Kind::User,
            "name or id of the group. Not on Windows",
        )
        .otherwise("unchanged; root for a new file")
        .example("adm"),
    ],
    former: &[
        ("name", "remove it: a file is identified by `dst`"),
        ("dstDir", "write the directory and the file name in `dst`"),
        ("dirPerm", "remove it: new directories get the mode 0755"),
        ("content", "it is called `data`"),
        ("mode", "it is called `perm`"),
        ("owner", "it is called `user`"),
    ],
};

pub(crate) static HOOKS: Block = Block {
    name: "hooks",
    title: "Hooks",
    about: "Commands to run before and after an operation.",
    keys: &[
        key("apply", Kind::One(&APPLY_HOOKS), "commands around `apply`")
            .example("{before: [uptime]}"),
        key(
            "maintenance",
            Kind::One(&HOOK_PAIR),
            "commands around each restart, upgrade or `roll` of the host",
        )
        .example("{before: [touch /tmp/offline], after: [rm -f /tmp/offline]}"),
        key("reset", Kind::One(&HOOK_PAIR), "commands around `reset`")
            .example("{after: [df -h /var]}"),
    ],
    former: &[
        ("before", "specify the operation: `apply: {before: [...]}`"),
        ("after", "specify the operation: `apply: {after: [...]}`"),
    ],
};

/// The `before` and `after` hooks of one operation.
pub(crate) static HOOK_PAIR: Block = Block {
    name: "hookPair",
    title: "Hooks of an operation",
    about: "Commands before and after an operation.",
    keys: &[BEFORE, AFTER],
    former: &[],
};

pub(crate) static APPLY_HOOKS: Block = Block {
    name: "applyHooks",
    title: "Hooks of apply",
    about: "Commands before, during and after `apply` and `restore`.",
    keys: &[
        BEFORE,
        key(
            "afterFiles",
            Kind::Texts,
            "commands to run in order after `files` are written, and before packages are installed",
        )
        .newer()
        .example("[sudo update-ca-certificates]"),
        AFTER,
    ],
    former: &[],
};

const BEFORE: Key = key(
    "before",
    Kind::Texts,
    "commands to run in order before the operation",
)
.example("[uptime]");

const AFTER: Key = key(
    "after",
    Kind::Texts,
    "commands to run in order after the operation",
)
.example("[docker ps --quiet]");

//! Schema of the four connection blocks.

use super::{Block, Kind, Support, key, switch};

/// Names of the connection blocks. A host has exactly one of them.
pub(crate) const CONNECTIONS: [&str; 4] = ["ssh", "openSSH", "winRM", "localhost"];

const PORT: Kind = Kind::Number(1, 65535);

/// The `ssh` block, also used for each `bastion`.
pub(crate) static SSH: Block = Block {
    name: "ssh",
    title: "Connection by SSH",
    about: "How a host, or a bastion, is reached by SSH.",
    keys: &[
        key(
            "address",
            Kind::Address,
            "host name, IP address or an alias of your ssh_config",
        )
        .required()
        .own()
        .example("10.0.0.11"),
        key("user", Kind::User, "login user")
            .otherwise("that of ssh_config, else `root`")
            .example("ops"),
        key("port", PORT, "port of the SSH server")
            .otherwise("that of ssh_config, else 22")
            .example("22"),
        key(
            "keyPath",
            Kind::Path,
            "private key. Only this key is offered, with the certificate in `<keyPath>-cert.pub` if \
             there is one. If the file is encrypted or a public key, the agent can supply it",
        )
        .example("~/.ssh/id_ed25519"),
        key(
            "hostKey",
            Kind::Text,
            "the only host key that is accepted (`ssh-ed25519 AAAA…`); `known_hosts` is ignored",
        )
        .example("ssh-ed25519 AAAA")
        .support(Support::Deprecated),
        key(
            "bastion",
            Kind::One(&SSH),
            "jump host, which can have its own `bastion`. Overrides `ProxyJump` in ssh_config",
        )
        .example("{address: jump.example.net, user: ops}"),
    ],
    former: &[
        ("privateKey", "give the path of the file as `keyPath`"),
        ("privateKeyPath", "it is called `keyPath`"),
        ("identityFile", "it is called `keyPath`"),
        ("host", "it is called `address`"),
        ("hostname", "it is called `address`"),
        ("ip", "it is called `address`"),
        ("username", "it is called `user`"),
        (
            "proxyJump",
            "it is called `bastion`: `bastion: {address: …}`",
        ),
        (
            "jumpHost",
            "it is called `bastion`: `bastion: {address: …}`",
        ),
        (
            "password",
            "use a key: `keyPath`. A password is read from `LAUNCHPAD_SSH_PASSWORD` in the environment",
        ),
    ],
};

pub(crate) static OPEN_SSH: Block = Block {
    name: "openSSH",
    title: "Connection by the system's ssh",
    about: "How a host is reached by the system's own `ssh`.",
    keys: &[
        key(
            "address",
            Kind::Alias,
            "host name, IP address or an alias of your ssh_config",
        )
        .required()
        .own()
        .example("worker-2"),
        key("user", Kind::User, "login user")
            .otherwise("that of `ssh`")
            .example("ops"),
        key("port", PORT, "port of the SSH server")
            .otherwise("that of `ssh`")
            .example("22"),
        key(
            "keyPath",
            Kind::Path,
            "private key; the agent's keys are offered only if ssh_config names them \
             (`IdentitiesOnly`)",
        )
        .example("~/.ssh/id_ed25519"),
        key(
            "configPath",
            Kind::Path,
            "ssh_config to read instead of `~/.ssh/config` and the system's",
        )
        .example("~/.ssh/config"),
        key(
            "options",
            Kind::Options,
            "options from `man ssh_config`, which override the file. `true` and `false` mean `yes` \
             and `no`. Use a list for several values",
        )
        .value("{}")
        .example("{StrictHostKeyChecking: true, ConnectTimeout: 10}"),
        switch(
            "disableMultiplexing",
            "open a new connection for each command",
        ),
    ],
    former: &[
        ("host", "it is called `address`"),
        ("hostname", "it is called `address`"),
        ("username", "it is called `user`"),
        (
            "bastion",
            "set `ProxyJump` in `options`, or in your ssh_config",
        ),
    ],
};

pub(crate) static WIN_RM: Block = Block {
    name: "winRM",
    title: "Connection by Windows Remote Management",
    about: "How a host is reached by Windows Remote Management.",
    keys: &[
        key("address", Kind::Address, "host name or IP address")
            .required()
            .own()
            .example("10.1.0.30"),
        key("user", Kind::LongText, "login user")
            .value("Administrator")
            .example("Administrator"),
        key("port", PORT, "port of the service")
            .otherwise("5985, 5986 with `useHTTPS`")
            .example("5986"),
        key("password", Kind::Secret, "password of the user").example("\"${WINRM_PASSWORD}\""),
        switch("useHTTPS", "use TLS"),
        switch("insecure", "do not check the certificate"),
        switch(
            "useNTLM",
            "log in with NTLM, or with basic authentication if `false`",
        )
        .otherwise("NTLM; with `useHTTPS`, basic if the host offers no NTLM"),
        key("caCertPath", Kind::File, "CA certificate for HTTPS").example("./winrm-ca.pem"),
        key(
            "certPath",
            Kind::File,
            "client certificate for HTTPS, in place of a password",
        )
        .example("./winrm-cert.pem"),
        key(
            "keyPath",
            Kind::File,
            "unencrypted private key of the client certificate",
        )
        .example("./winrm-key.pem"),
        key(
            "tlsServerName",
            Kind::Address,
            "name that the certificate is checked for",
        )
        .example("win-1.example.net"),
        key("bastion", Kind::One(&SSH), "jump host")
            .example("{address: jump.example.net, user: ops}"),
    ],
    former: &[
        ("host", "it is called `address`"),
        ("username", "it is called `user`"),
        ("https", "it is called `useHTTPS`"),
        ("ssl", "it is called `useHTTPS`"),
        ("ntlm", "it is called `useNTLM`"),
    ],
};

pub(crate) static LOCALHOST: Block = Block {
    name: "localhost",
    title: "The machine that runs launchpad",
    about: "The machine that runs launchpad is the host.",
    keys: &[key(
        "enabled",
        Kind::Switch,
        "the machine that runs launchpad is the host. `false` does not count as a connection",
    )
    .value("true")
    .example("true")],
    former: &[],
};

//! Classifies packages by their names. In the tables, `*` matches any ending.

/// The packages of an engine whose version is that of the engine.
const ENGINES: &[&str] = &[
    "docker",
    "docker-ce",
    "docker-ee",
    "docker-stable",
    "docker.io",
    "moby-engine",
];

/// The packages that share their version with an engine.
const COMPANIONS: &[&str] = &[
    "docker-ce-cli",
    "docker-ce-rootless-extras",
    "docker-cli",
    "docker-ee-cli",
    "docker-ee-rootless-extras",
    "moby-cli",
];

/// The packages of a channel. Other repositories offer some of them, too.
const CHANNEL: &[&str] = &["containerd.io", "cri-dockerd-ee", "docker-ee*"];

const KERNELS: &[&str] = &[
    "kernel",
    "kernel-64k*",
    "kernel-azure",
    "kernel-core",
    "kernel-default*",
    "kernel-rt*",
    "kernel-uek*",
    "linux-image-*",
    "proxmox-kernel-*",
    "raspberrypi-kernel",
];

/// The other packages whose update takes effect only after a reboot, or can cut a node off.
const CORE: &[&[&str]] = &[
    &[
        "kernel-modules*",
        "linux-modules-*",
        "raspi-firmware",
        "raspberrypi-bootloader",
    ],
    &[
        "amd64-microcode",
        "intel-microcode",
        "microcode_ctl",
        "amd-ucode-firmware",
        "ucode-*",
    ],
    &["glibc", "libc6"],
    &[
        "libopenssl1_1",
        "libopenssl3",
        "libssl1.1",
        "libssl3*",
        "openssl",
        "openssl-3",
        "openssl-libs",
    ],
    &[
        "libsystemd0",
        "systemd",
        "systemd-libs",
        "udev",
        "systemd-udev",
    ],
    &["dbus", "dbus-1", "dbus-broker", "dbus-daemon"],
    &[
        "containerd",
        "containerd.io",
        "moby-containerd",
        "moby-runc",
        "runc",
    ],
    &[
        "firewalld",
        "iptables",
        "iptables-legacy",
        "iptables-nft",
        "nftables",
        "ufw",
    ],
    &[
        "iptables-persistent",
        "iptables-services",
        "netfilter-persistent",
    ],
    &[
        "NetworkManager",
        "network-manager",
        "ifupdown",
        "ifupdown2",
        "netplan.io",
        "wicked",
    ],
    &[
        "dhcpcd",
        "dhcpcd-base",
        "dhcpcd5",
        "systemd-networkd",
        "systemd-resolved",
    ],
    &[
        "libreswan",
        "netbird",
        "openvpn",
        "strongswan*",
        "tailscale",
        "wireguard*",
        "zerotier-one",
    ],
];

/// The packages whose major version changes with the release of the distribution.
const RELEASES: &[&str] = &[
    "almalinux-release",
    "base-files",
    "centos-stream-release",
    "openSUSE-release",
    "oraclelinux-release",
    "redhat-release",
    "rocky-release",
    "sles-release",
];

/// Returns whether a host must be drained before this package is installed, and rebooted
/// afterwards.
pub fn is_core(name: &str) -> bool {
    is_kernel(name) || is_engine(name) || CORE.iter().any(|table| is_listed(table, name))
}

pub fn is_kernel(name: &str) -> bool {
    is_listed(KERNELS, name) && !name.ends_with("-devel")
}

pub fn is_engine(name: &str) -> bool {
    is_listed(ENGINES, name)
}

pub fn is_from_channel(name: &str) -> bool {
    is_listed(CHANNEL, name)
}

pub fn is_release(name: &str) -> bool {
    is_listed(RELEASES, name)
}

/// Returns the first number of a package version, after its epoch.
pub fn major(version: &str) -> Option<u64> {
    let version = version.split_once(':').map_or(version, |(_, rest)| rest);
    version
        .split(|c: char| !c.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

pub(super) fn engine_pattern() -> String {
    pattern(&[ENGINES, COMPANIONS].concat())
}

pub(super) fn channel_pattern() -> String {
    pattern(CHANNEL)
}

/// Returns an extended regular expression.
fn pattern(table: &[&str]) -> String {
    table.join("|").replace('.', "[.]").replace('*', ".*")
}

fn is_listed(table: &[&str], name: &str) -> bool {
    // apt appends a foreign architecture.
    let name = name.split(':').next().unwrap_or(name);
    table.iter().any(|entry| match entry.strip_suffix('*') {
        Some(start) => name.starts_with(start),
        None => name == *entry,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_packages_that_running_software_keeps_using_are_core() {
        let core = "linux-image-6.1.0-28-amd64 linux-image-amd64 kernel-core kernel-default \
                    libc6 libc6:i386 glibc libssl3 libssl3t64 systemd docker.io containerd.io";
        let ordinary = "linux-libc-dev linux-headers-amd64 kernel-headers kernel-default-devel \
                        libc6-dev libssl-dev docker-ce-cli docker-compose tzdata openssh-server";

        for name in core.split_whitespace() {
            assert!(is_core(name), "{name}");
        }
        for name in ordinary.split_whitespace() {
            assert!(!is_core(name), "{name}");
        }
    }

    #[test]
    fn the_epoch_is_not_the_major_version() {
        assert_eq!(major("5:28.0.1-1~debian.12~bookworm"), Some(28));
        assert_eq!(major("12ubuntu4.6"), Some(12));
    }
}

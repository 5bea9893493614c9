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
    "kernel-debug*",
    "kernel-default*",
    "kernel-rt*",
    "kernel-uek*",
    "kernel-uki-virt",
    "linux-image-*",
    "proxmox-kernel-*",
    "raspberrypi-kernel",
];

/// The words that mark a package as an accessory of a kernel, as in `kernel-rt-devel-matched`.
const ACCESSORIES: &[&str] = &[
    "dbg",
    "dbgsym",
    "debuginfo",
    "debugsource",
    "devel",
    "doc",
    "headers",
    "helper",
    "livepatch",
    "template",
    "tools",
];

const CONTAINERD: &[&str] = &["containerd", "containerd.io", "moby-containerd"];

const LIBC: &[&str] = &["glibc", "libc6"];

/// The other packages whose update takes effect only after a reboot, although no library shows that.
const CORE: &[&[&str]] = &[
    &[
        "kernel-modules*",
        // `needs-restarting` asks for a reboot after this one, so the plan must show it.
        "linux-firmware*",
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
    &["dbus", "dbus-1", "dbus-broker", "dbus-daemon"],
];

/// The packages whose installation can stop containers, or cut a node off.
const DISRUPTIVE: &[&[&str]] = &[
    ENGINES,
    CONTAINERD,
    &["moby-runc", "runc"],
    &["systemd", "udev", "systemd-udev"],
    &[
        "firewalld",
        "iptables",
        "iptables-legacy",
        "iptables-nft",
        "nftables",
        "ufw",
    ],
    &[
        "arno-iptables-firewall",
        "ferm",
        "foomuuri",
        "shorewall",
        "shorewall6",
    ],
    &[
        "iptables-persistent",
        "iptables-services",
        "netfilter-persistent",
    ],
    &[
        "NetworkManager",
        "network-manager",
        "connman",
        "ifupdown",
        "ifupdown-ng",
        "ifupdown2",
        "netplan.io",
        "wicked",
    ],
    &[
        "dhcpcd",
        "dhcpcd-base",
        "dhcpcd5",
        "isc-dhcp-client",
        "systemd-networkd",
        "systemd-resolved",
    ],
    &["bird", "bird2", "bird3", "frr", "openvswitch-switch"],
    &["iwd", "wpa_supplicant", "wpasupplicant"],
    &[
        "libreswan",
        "nebula",
        "netbird",
        "openvpn",
        "strongswan*",
        "tailscale",
        "tinc",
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

/// Returns whether a host must be rebooted after this package, whichever libraries are in use.
pub fn is_core(name: &str) -> bool {
    let is_listed = CORE.iter().any(|table| is_listed(table, name));
    is_kernel(name) || is_module(name) || is_disruptive(name) || is_listed
}

/// Returns whether a host must be drained before this package is installed.
pub fn is_disruptive(name: &str) -> bool {
    DISRUPTIVE.iter().any(|table| is_listed(table, name))
}

fn is_module(name: &str) -> bool {
    // `kmod-libs` and `kmod-devel` belong to the tool `kmod`.
    let is_tool = ["kmod-libs", "kmod-devel"].contains(&name);
    name.ends_with("-dkms") || name.contains("-kmp-") || name.starts_with("kmod-") && !is_tool
}

/// Returns a key that sorts the packages which matter most to a reader first.
pub fn prominence(name: &str) -> impl Ord + use<> {
    (!is_kernel(name), !is_listed(LIBC, name), !is_core(name))
}

pub fn is_containerd(name: &str) -> bool {
    is_listed(CONTAINERD, name)
}

pub fn is_kernel(name: &str) -> bool {
    is_listed(KERNELS, name)
        && !name
            .split(['-', ':'])
            .any(|word| ACCESSORIES.contains(&word))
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

pub(super) fn runtime_pattern() -> String {
    pattern(&[ENGINES, COMPANIONS, CONTAINERD].concat())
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
    fn kernels_are_recognised_in_every_distribution() {
        let names = [
            // Debian
            "linux-image-amd64 linux-image-6.1.0-61-cloud-amd64 \
             linux-image-6.12.107+deb13-cloud-amd64-unsigned linux-image-arm64-16k",
            // Ubuntu and Raspberry Pi OS
            "linux-image-5.8.0-1006-raspi linux-image-rpi-v8 linux-image-rpi-v8:arm64 \
             raspberrypi-kernel",
            // RHEL, Oracle Linux and SLES
            "kernel kernel-core kernel-64k-core kernel-debug-core kernel-rt-core \
             kernel-uki-virt kernel-uek-core kernel-default kernel-azure",
        ];

        for name in names.iter().flat_map(|line| line.split_whitespace()) {
            assert!(is_kernel(name) && is_core(name), "{name}");
        }
    }

    #[test]
    fn packages_that_running_software_keeps_using_are_core() {
        let names = [
            // Debian
            "nvidia-kernel-dkms zfs-dkms systemd dbus intel-microcode amd64-microcode \
             docker.io containerd containerd.io runc nftables ferm shorewall ifupdown \
             ifupdown-ng isc-dhcp-client dhcpcd-base frr openvswitch-switch wpasupplicant \
             strongswan-charon wireguard-tools tinc nebula",
            // Ubuntu and Raspberry Pi OS
            "linux-modules-extra-6.8.0-139-generic linux-firmware-raspi2 raspi-firmware",
            // RHEL and SLES
            "kernel-modules-core linux-firmware microcode_ctl kmod-kvdo dbus-broker \
             drbd-kmp-default ucode-amd NetworkManager",
        ];

        for name in names.iter().flat_map(|line| line.split_whitespace()) {
            assert!(is_core(name) && !is_kernel(name), "{name}");
        }
    }

    #[test]
    fn packages_with_similar_names_cause_no_reboot() {
        let names = [
            // Debian
            "linux-image-amd64-dbg linux-image-amd64-dbg:amd64 \
             linux-image-amd64-signed-template linux-libc-dev linux-headers-amd64 libc6-dev \
             libssl-dev systemd-dev docker-ce-cli docker-compose iucode-tool isc-dhcp-server \
             birdfont tzdata openssh-server libssl3 dkms kmod kmod-libs",
            // Proxmox and Raspberry Pi OS
            "proxmox-kernel-helper linux-headers-rpi-v7",
            // RHEL, Oracle Linux and SLES
            "kernel-headers kernel-tools kernel-debuginfo kernel-rt-devel-matched \
             kernel-uek-doc kernel-uek-headers kernel-uek-tools-libs kernel-default-devel \
             kernel-default-livepatch",
        ];

        for name in names.iter().flat_map(|line| line.split_whitespace()) {
            assert!(!is_core(name), "{name}");
        }
    }

    #[test]
    fn the_epoch_is_not_the_major_version() {
        assert_eq!(major("5:28.0.1-1~debian.12~bookworm"), Some(28));
        assert_eq!(major("12ubuntu4.6"), Some(12));
    }
}

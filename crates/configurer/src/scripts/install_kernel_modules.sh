
kernel=$(uname -r)
# A host that is a container has no kernel of its own.
rpm -q kernel-core >/dev/null 2>&1 || exit 0
modprobe -q xt_addrtype && exit 0
tool=$(command -v dnf || command -v yum) || exit 0
"$tool" install -y -q "kernel-modules-extra-$kernel" >&2 && exit 0
echo "no repository has kernel-modules-extra for the running kernel, $kernel: upgrade the kernel and reboot" >&2
exit 1

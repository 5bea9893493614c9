# Which releases of MKE can follow each other, which engines (MCR) they need, and what MSR runs on.
#
# A file of the same form, given with `--compatibility FILE`, is read on top of this one: an item replaces the one with
# the same `release` or `engine`, everything else stays as it is here.
#
# Sources: the upgrade pages of MKE 3.6 to 3.8, the release notes of MKE 3.5.5 and 3.9.0 to 3.9.7, and the vendor's own
# tests, as of November 2026. An upgrade goes to a newer patch of the same minor release, or to the next minor release;
# patches can be skipped. The keys below say what else is needed.

mke:
# `newest` is the newest patch that is known; an upgrade over several minor releases stops there.
# `engine` is the oldest engine that the installer accepts.
# `endOfLife` is the day on which the vendor's support ends, for this release and all older ones.
- {release: 3.3, newest: 3.3.7, endOfLife: 2022-05-27}
- {release: 3.4, newest: 3.4.15, endOfLife: 2023-04-11}
# Up to 3.5.5 this release has an older etcd than 3.4.12 has, and etcd cannot go back.
- {release: 3.5, newest: 3.5.12, gap: {from: 3.4.12, to: 3.5.5}, endOfLife: 2023-11-22}
- {release: 3.6, newest: 3.6.20, engine: 20.10.0, endOfLife: 2024-10-13}
- {release: 3.7, newest: 3.7.25, engine: 20.10.0, endOfLife: 2025-08-29}
- {release: 3.8, newest: 3.8.17, engine: 23.0.1}
# `from` is the oldest patch of the minor release before it that can be upgraded; with MetalLB it is 3.8.12.
- {release: 3.9, newest: 3.9.7, engine: 25.0.12, from: 3.8.11}

# From which release of MKE on the vendor has tested an engine, and those after it.
engines:
- {engine: 29.0.0, mke: 3.8.12}

# Minor releases of MSR. `until`: the engine, and newer ones, refuse its installer. `engine` and `mke` are the oldest
# that it runs on. An upgrade over several minor releases stops at `newest`.
msr:
- {release: 2.8, until: 29.0.0}
- {release: 2.9, newest: 2.9.30, until: 29.0.0, endOfLife: 2027-03-24}
- {release: 2.10, newest: 2.10.4, engine: 23.0.0, mke: 3.6.0}

# The versions in the names of channels that have packages.
channels: [20.10, 23.0, 25.0, 25.0.10, 25.0.14, 25.0.17, 25.0.18, 29.2, 29.2.1, 29.4, 29.4.1, 29.6.1, 29.8.0]

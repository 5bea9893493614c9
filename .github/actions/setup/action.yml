name: setup
description: Pins Rust, and on Linux prepares what the checks need besides
runs:
  using: composite
  steps:
    # Clippy runs with `-D warnings`, so the newer Rust of a runner would fail an unchanged commit. Contributors may use
    # any Rust from `rust-version` on, so the repository has no rust-toolchain.toml.
    - run: |
        toolchain=1.100.1
        rustup toolchain install "$toolchain" --profile default --no-self-update
        echo "RUSTUP_TOOLCHAIN=$toolchain" >>"$GITHUB_ENV"
        echo "CARGO_INCREMENTAL=0" >>"$GITHUB_ENV"
      shell: bash
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    # The apt sources of Ubuntu name no archive of Debian, so the lab gets the default of debootstrap.
    - if: runner.os == 'Linux'
      run: |
        sudo apt-get update -q
        sudo apt-get install -y -q debootstrap
        mirror=$(sed -n 's/^DEF_MIRROR="\(.*\)"$/\1/p' /usr/sbin/debootstrap | grep '/debian$')
        echo "LAUNCHPAD_LAB_MIRROR=$mirror" >>"$GITHUB_ENV"
      shell: bash
    - if: runner.os == 'Linux'
      uses: mamba-org/setup-micromamba@v2

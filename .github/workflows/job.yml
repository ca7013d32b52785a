# One command on a machine with the tools that scripts/deps.sh does not install. The other workflows call it.
name: Job

on:
  workflow_call:
    inputs:
      name: {type: string, required: true, description: Names the logs and the cache}
      command: {type: string, required: true}
      runner: {type: string, default: ubuntu-24.04}
      image: {type: string, default: "debian:12"}
      rust: {type: boolean, default: false}
      keep: {type: string, default: "", description: A folder that each run hands to the next}
      gives: {type: string, default: "", description: A compressed file that the command makes for later jobs of this run}
      takes: {type: string, default: "", description: Such a file of an earlier job}

permissions:
  contents: read

jobs:
  run:
    env:
      # The slow gates read what has changed since this commit.
      CORACLE_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
    runs-on: ${{ inputs.runner }}
    container:
      image: ${{ inputs.image }}
      # The tests make namespaces, loop devices and control groups.
      options: --privileged --init --cgroupns=host --sysctl net.ipv6.conf.all.disable_ipv6=0
      volumes:
        - /tmp # the hosts' overlays cannot keep their changes on the container's overlay
        - /dev:/dev # shows new loop devices
        - /lib/modules:/lib/modules:ro
    steps:
      - name: Install git, and load the filesystems
        run: |
          apt-get update
          apt-get upgrade -y # a static build refuses a library with a pending update
          apt-get install -y --no-install-recommends bzip2 ca-certificates curl git kmod zstd
          modprobe -a btrfs xfs
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests build the previous release
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: mamba-org/setup-micromamba@v2
      - name: Install Python # actions/setup-python has no builds for Debian
        run: |
          micromamba create -qy -p /opt/python --override-channels -c conda-forge "python=$(cat .python-version)" pip
          ln -s /opt/python/bin/python3 "/opt/python/bin/python$(cat .python-version)" /usr/local/bin
      # Debian has none. The other jobs test Debian's clang 22, which scripts/deps.sh then installs.
      - name: Install GCC 16
        if: inputs.image == 'debian:12' && runner.arch == 'X64'
        run: |
          micromamba create -qy -p /opt/gcc --override-channels -c conda-forge gcc=16
          rm /opt/gcc/lib/gcc/*/*/specs # it would write /opt/gcc/lib into each program
          printf '#!/bin/sh\nexec /opt/gcc/bin/gcc --sysroot=/ "$@"\n' | tee /usr/local/bin/cc >/usr/local/bin/gcc
          chmod +x /usr/local/bin/cc /usr/local/bin/gcc
          ln -s /opt/gcc/bin/gcc-ar /usr/local/bin
          for name in asan ubsan tsan stdc++ gcc_s; do cp -P /opt/gcc/lib/lib$name.so.* /usr/local/lib; done
          ldconfig
      - uses: dtolnay/rust-toolchain@master
        if: inputs.rust
        with:
          toolchain: "1.100"
      - uses: actions/cache/restore@v4
        id: kept
        if: inputs.keep
        with:
          path: ${{ inputs.keep }}
          key: ${{ inputs.name }}/${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ${{ inputs.name }}/ # a prefix; with a hyphen, `search` would match `search-long`
      - uses: actions/download-artifact@v4
        if: inputs.takes
        with:
          name: ${{ inputs.takes }}
      - run: ${{ inputs.command }}
        timeout-minutes: 330
      - uses: actions/upload-artifact@v4
        if: inputs.gives
        with:
          name: ${{ inputs.gives }}
          path: ${{ inputs.gives }}
          if-no-files-found: error
          compression-level: 0
          overwrite: true # when a run is repeated
          retention-days: 2
      - uses: actions/cache/save@v4
        if: always() && steps.kept.outcome == 'success' # also after a finding
        with:
          path: ${{ inputs.keep }}
          key: ${{ steps.kept.outputs.cache-primary-key }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ inputs.name }}
          include-hidden-files: true
          path: |
            build-*/test-logs
            ${{ inputs.keep }}

# What takes too long for each change, or can fail without one.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  gates:
    uses: ./.github/workflows/job.yml
    with:
      name: gates
      command: |
        scripts/deps.sh --lint
        CORACLE_BASE=$(git rev-list -1 --first-parent --before='1 week ago' HEAD) scripts/gates.sh --all

  # An artifact loses its files' modes and times, so the builds travel in one archive.
  release-builds:
    uses: ./.github/workflows/job.yml
    with:
      name: release-builds
      rust: true
      gives: builds.tar.zst
      command: |
        CORACLE_TEST_SEED=${{ github.run_number }} scripts/test.sh --release --build-only
        scripts/testing/builds.sh pack builds.tar.zst

  release:
    needs: release-builds
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    uses: ./.github/workflows/job.yml
    with:
      name: release-${{ matrix.part }}
      takes: builds.tar.zst
      command: |
        scripts/deps.sh --release
        scripts/testing/builds.sh unpack builds.tar.zst
        rm builds.tar.zst
        CORACLE_TEST_SEED=${{ github.run_number }} scripts/test.sh --release --strict --no-build --part ${{ matrix.part }}/${{ strategy.job-total }}

  search:
    uses: ./.github/workflows/job.yml
    with:
      name: search
      keep: .search
      command: CORACLE_TEST_SEED=${{ github.run_number }} scripts/search.sh --minutes 180

  search-long:
    uses: ./.github/workflows/job.yml
    with:
      name: search-long
      keep: .search
      command: CORACLE_TEST_SEED=${{ github.run_number }} scripts/search.sh --minutes 180 --only long

  # CI's tests, with other numbers of client threads.
  threads:
    uses: ./.github/workflows/job.yml
    with:
      name: threads
      command: CORACLE_TEST_SEED=${{ github.run_number }} scripts/test.sh --full --strict

  # Fails if a library in the last static release has an update, or GCC has.
  library-updates:
    uses: ./.github/workflows/job.yml
    with:
      name: library-updates
      command: scripts/library-updates.sh

  # These two are untried. They allow skips, because the list of expected ones is for Debian 12 on x86-64.
  arm64:
    uses: ./.github/workflows/job.yml
    with:
      name: arm64
      runner: ubuntu-24.04-arm
      command: scripts/test.sh --full

  debian-13:
    uses: ./.github/workflows/job.yml
    with:
      name: debian-13
      image: debian:13
      command: scripts/test.sh # the full run needs Debian 12's packages

# Each change gets the gates and the full run, with fixed seeds.
name: CI

on:
  push:
    branches: [main, "patch-*"]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/job.yml
    with:
      name: full
      command: CCACHE_DIR=$PWD/.deps/ccache CCACHE_MAXSIZE=500M .ci/run
      keep: .deps/ccache

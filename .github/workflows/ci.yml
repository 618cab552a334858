# Runs .ci/run, which defines what a change must pass.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # `make api` builds the earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - uses: ./.github/actions/toolchains
      # Only the installation of missing packages needs root.
      - run: sudo env "PATH=$PATH" .ci/install ci
      # `make gates` attaches strace to a running node, which Ubuntu forbids by default.
      - run: sudo sysctl kernel.yama.ptrace_scope=0
      - run: .ci/run

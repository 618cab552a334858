# Builds the release files of a tag such as v1.1.0, and keeps them with the run. It publishes nothing.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  dist:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          cache: false # a release takes nothing from other runs
      - uses: ./.github/actions/toolchains
      - run: make dist VERSION="${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@v6
        with:
          name: ottla-${{ github.ref_name }}
          path: dist/
          if-no-files-found: error

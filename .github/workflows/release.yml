name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    # The image of Ottla is made of the packages of Debian 12.
    container: node:22-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # dist-check clones the checkout
      - uses: ./.github/actions/prepare
      - name: The tag must be the program's version, and the changelog must have its date
        shell: bash
        run: |
          version=${GITHUB_REF_NAME#v}
          grep -F "Number = \"$version\"" internal/release/release.go
          grep -E "^## $version - [0-9-]{10}$" CHANGELOG.md
      - run: make dist-check
      - uses: actions/upload-artifact@v6
        with:
          name: dist
          path: dist
          if-no-files-found: error

  # Only this job may write to the repository, and it runs none of the repository's code.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: dist
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          sha256sum --check SHA256SUMS
          mapfile -t files < <(awk '{print $2}' SHA256SUMS)
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --draft \
            --notes "CHANGELOG.md lists the changes, and docs/upgrading.md the steps of an upgrade." SHA256SUMS "${files[@]}"

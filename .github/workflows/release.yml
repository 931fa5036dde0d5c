name: Release

# GitHub starts no workflow for a push of more than three tags. Push the tags of the nested
# modules first, and then this one alone, as .ci/release says.
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions: {}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the nested modules are tagged on a later commit
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # published files must not depend on what other runs have stored
      - uses: mamba-org/setup-micromamba@v3 # installs the tools that pack the clients
        with:
          init-shell: none
      - run: .ci/release --build "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v6
        with:
          name: commands
          path: dist/${{ github.ref_name }}
          if-no-files-found: error

  # Only this job may write, and it runs no code of the repository.
  attach:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: commands
      - run: sha256sum --check SHA256SUMS
      - name: Attach the files to the tag's release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          tag=$GITHUB_REF_NAME
          if gh release view "$tag" >/dev/null 2>&1; then
            gh release upload "$tag" --clobber ./*
          else
            gh release create "$tag" --verify-tag --title "$tag" --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$tag/CHANGELOG.md)." ./*
          fi

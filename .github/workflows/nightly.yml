name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      scripts: ${{ steps.list.outputs.scripts }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: .ci/long --list | jq -Rrn '"scripts=\([".ci/long " + inputs, ".ci/release-check", ".ci/vulncheck"])"' >>"$GITHUB_OUTPUT"

  nightly:
    needs: list
    name: ${{ matrix.script }}
    strategy:
      fail-fast: false
      matrix:
        script: ${{ fromJSON(needs.list.outputs.scripts) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: golang:1.27-bookworm # the scripts install Debian's packages
      options: --init --privileged # some tests create network namespaces
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3 # installs Kubernetes, Compose, the S3 server and the clients' tools
        with:
          init-shell: none
      - run: chown -R "$(id -u)" . # git refuses a repository that belongs to another user
      - shell: bash
        run: ${{ matrix.script }} 2>&1 | tee "$RUNNER_TEMP/log"
      - name: Report failed steps
        if: ${{ !cancelled() }}
        run: tail -n 1 "$RUNNER_TEMP/log" | tee -a "$GITHUB_STEP_SUMMARY"
      - name: Keep soak histories and fuzz inputs
        if: ${{ failure() }}
        uses: actions/upload-artifact@v6
        with:
          name: failure-${{ strategy.job-index }}
          if-no-files-found: ignore
          path: |
            /tmp/clatter-soak-*/*.jsonl
            /tmp/clatter-soak-*/*.log
            **/testdata/fuzz

  systems:
    name: short tests on ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04-arm, macos-15, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    env:
      CLATTER_TESTS: all # with -short, this adds only the LargeRaced tests
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - run: go test -tags whitebox -short -timeout 30m ./...
      - run: go -C internal/test/external test -short -timeout 30m ./databases/sqlite ./matrix ./costtest ./fleettest ./modeltest ./soak/...

name: CI

on:
  push:
    branches: [main, "release-*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: golang:1.27-bookworm # the scripts install Debian's packages
      options: --init --privileged # some tests create network namespaces
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests and the linter need the released commits
          persist-credentials: false
      - uses: actions/cache@v5
        with:
          path: |
            /go
            ~/.cache/go-build
          # A cache never changes once it is saved, so each commit saves its own and starts from the latest.
          key: go-${{ hashFiles('**/go.sum', '.ci/lint') }}-${{ github.sha }}
          restore-keys: go-${{ hashFiles('**/go.sum', '.ci/lint') }}-
      - uses: mamba-org/setup-micromamba@v3 # installs the S3 server, and Python, Node.js and the linters for the API clients
        with:
          init-shell: none
      - run: chown -R "$(id -u)" . # git refuses a repository that belongs to another user
      - shell: bash
        run: .ci/run 2>&1 | tee "$RUNNER_TEMP/log"
      - name: Keep only the builds that this run has used
        run: find ~/.cache/go-build -mindepth 2 -maxdepth 2 -mmin +180 -exec rm -rf {} + # Go marks a used entry at most once an hour
      - name: Report failed steps
        if: ${{ !cancelled() }}
        run: tail -n 1 "$RUNNER_TEMP/log" | tee -a "$GITHUB_STEP_SUMMARY"

  # In the job above, the race detector only takes its turn. Here it has a machine of its own.
  race:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: golang:1.27-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/cache/restore@v5
        with:
          path: |
            /go
            ~/.cache/go-build
          key: go-${{ hashFiles('**/go.sum', '.ci/lint') }}-${{ github.sha }}
          restore-keys: go-${{ hashFiles('**/go.sum', '.ci/lint') }}-
      - run: chown -R "$(id -u)" .
      - run: .ci/run race race-modules

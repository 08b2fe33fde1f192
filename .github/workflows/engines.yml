name: Real Engines

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  lab:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        # The shards of all tests, or 0 for the fixed set.
        shard: ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request') && '[0]' || '[1, 2, 3, 4, 5]') }}
    container:
      # The lab needs root on Debian, and makes its own namespaces and cgroups.
      image: node:26-bookworm
      options: --privileged --init --cgroupns=host
      # The hosts' Engines cannot keep their images on the container's overlay file system.
      volumes:
        - /tmp
        - /var/cache/swarmd-lab
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Let root use the runner's checkout
        run: chown -R root .
      - name: Run the fixed set
        if: matrix.shard == 0
        run: .ci/run
      - name: Run a shard of all tests
        if: matrix.shard != 0
        run: npm test -- --shard ${{ matrix.shard }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs of the hosts, shard ${{ matrix.shard }}
          include-hidden-files: true
          path: |
            .lab-failures
            .chaos

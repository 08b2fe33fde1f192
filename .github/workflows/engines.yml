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
    timeout-minutes: 300
    container:
      # The lab needs root on Debian, and makes its own namespaces and cgroups.
      image: node:20-bookworm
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
        if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: .ci/run
      - name: Run all tests
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: npm test -- --all
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs of the hosts
          include-hidden-files: true
          path: |
            .lab-failures
            .chaos

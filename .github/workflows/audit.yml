name: Audit

# Advisories appear without a commit, so the audit is not a part of the tests.
on:
  schedule:
    - cron: "43 4 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - name: Check the packages in the product for known vulnerabilities
        run: npm audit --omit=dev

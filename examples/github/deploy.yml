# Deploys the project of docs/start/getting-started.md on each push. Copy it to .github/workflows/.
#
# Once, open port 2376 of the managers, and create a key. It expires after 90 days (docs/operate/users.md):
#
#   swarmd up --api-addr 0.0.0.0:2376 root@203.0.113.7
#   swarmd access add ci --role deploy --project shop --address 203.0.113.7 > ~/ci.tar
#
# In the settings of the repository, add
#   - the secret SWARMD_KEY, with the output of `base64 < ~/ci.tar`;
#   - the secret ENV_FILE, with the content of production's .env, if the project has one;
#   - the variable SWARMD_PACKAGE, with a URL of swarmd-VERSION.tgz.
#
# This workflow adds a compose file for the cache. So on a laptop, `up` and `run` need `-f compose.yaml`.
name: Deploy

on:
  push:
    branches: [main]

permissions:
  contents: read

# One deployment at a time.
concurrency: deploy

jobs:
  deploy:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          # Otherwise it looks for the package manager that your package.json names, such as pnpm.
          package-manager-cache: false
      - uses: docker/setup-buildx-action@v4
        id: buildx
      # Without a cache, each RUN step gives a new image, and unchanged services restart.
      - uses: actions/cache@v5
        with:
          path: ${{ runner.temp }}/build-cache
          key: build-${{ github.sha }}
          restore-keys: build-
      - name: Install swarmd
        env:
          SWARMD_PACKAGE: ${{ vars.SWARMD_PACKAGE }}
        run: |
          curl -fsSL -o "$RUNNER_TEMP/swarmd.tgz" "$SWARMD_PACKAGE"
          npm install -g "$RUNNER_TEMP/swarmd.tgz"
      - name: Import the key
        env:
          SWARMD_KEY: ${{ secrets.SWARMD_KEY }}
        run: echo "$SWARMD_KEY" | base64 -d | docker context import cluster -
      # git does not have .env. Without the secret there is no file, and swarmd refuses to empty variables.
      - name: Write the variables
        env:
          ENV_FILE: ${{ secrets.ENV_FILE }}
        run: if [ -n "$ENV_FILE" ]; then printf '%s\n' "$ENV_FILE" >.env; fi
      - name: Deploy
        env:
          BUILDX_BUILDER: ${{ steps.buildx.outputs.name }}
        # List each service that has a build, with a directory of its own.
        run: |
          cache=$RUNNER_TEMP/build-cache
          cat >"$cache.yaml" <<END
          services:
            web:
              build:
                cache_from: ["type=local,src=$cache/web"]
                cache_to: ["type=local,dest=$cache.new/web,mode=max"]
          END
          swarmd --context cluster compose -f compose.yaml -f "$cache.yaml" up
          # A cache that is written in place keeps all old layers.
          rm -rf "$cache"
          mv "$cache.new" "$cache"

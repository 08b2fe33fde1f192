#!/bin/sh
# Builds swarmd, and installs a copy of it as a global npm package.
#
# `npm install -g .` would only link to this checkout. With --install-links, it would fetch and compile
# dependencies that the build already contains, and leave out the manual that the hosts' packages have.
set -eu

cd "$(dirname "$0")/.."

# After sudo, the owner of the checkout must still be able to build and test in it.
restore_owner() {
  owner=$(ls -nd . | awk '{ print $3 ":" $4 }')
  for folder in node_modules dist; do
    if [ -d "$folder" ]; then chown -hR "$owner" "$folder"; fi
  done
}
if [ "$(id -u)" = 0 ] && [ ! -O . ]; then trap restore_owner EXIT; fi

# The build needs neither the tools for tests, which are most of the download, nor install scripts.
npm_config_omit=dev npm_config_ignore_scripts=true sh scripts/bootstrap.sh node
node scripts/build.ts
node scripts/install.ts

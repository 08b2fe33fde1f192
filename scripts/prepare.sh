#!/bin/sh
# npm runs this before it packs swarmd: the package holds the build.
#
# `npm install -g` from git runs it in a clone, and makes two mistakes there. It leaves out
# the packages that the build needs. And it puts a link to the clone into the global folder, through
# which it then unpacks the package, and deletes the clone.
set -eu

if [ ! -x node_modules/.bin/esbuild ]; then
  npm ci --no-global --location=project --include=dev --ignore-scripts --no-audit --no-fund
fi
node scripts/build.ts
if [ "${npm_config_global:-}" = true ]; then
  installed=$(npm root --global)/swarmd
  if [ -L "$installed" ] && [ "$(readlink -f "$installed")" = "$(pwd -P)" ]; then
    rm "$installed"
    mkdir "$installed"
  fi
fi

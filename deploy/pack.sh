#!/bin/sh
# Installs the command and its dependencies, at the versions in the lock file, into FOLDER:
#   deploy/pack.sh FOLDER
set -eu
mkdir -p "$1"
folder=$(cd "$1" && pwd)
cd "$(dirname "$0")/.."
# With --silent, npm would not say why an installation failed.
npm run --loglevel=error build
archive=$(npm pack --silent --ignore-scripts --pack-destination "$folder")
cp package-lock.json .npmrc "$folder"
cd "$folder"
tar -xzf "$archive" --strip-components=1
rm "$archive"
npm ci --ignore-scripts --omit=dev --omit=optional --omit=peer --loglevel=error

#!/usr/bin/env bash
# The ways in that load packages: from a checkout, by npm and by pipx; and Docker. Only installing has the network of the machine;
# agents run afterwards, on hosts that have the same folders.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
folder=$WORK/ways
rm -rf "$folder"
mkdir -p "$folder"/{opt,bin,program}
source_to "$folder/checkout"
cp -a "$WORK/node" "$folder/local"
online() { # IMAGE FOLDER SCRIPT
  podman run --rm --name "$space-making" --network host "${shared[@]}" --volume "$CHECKOUT/release:/release:ro" --workdir "$2" \
    --volume /etc/ssl/certs/ca-certificates.crt:/ca.crt:ro --env PIP_CERT=/ca.crt --env 'PIP_*INDEX_URL' "$1" bash -ec "$3"
}

shared=(--volume "$folder/local:/usr/local" --volume "$folder/checkout:/path/to/checkout" --volume "$folder/program:/program")
with_npm() { online debian:bookworm-slim "$@"; }
hosts debian:bookworm-slim --interactive --init "${shared[@]}"
check 'npm installs the command from a checkout' with_npm /path/to/checkout "$(said docs/install.md 'npm install --global "')"
check 'its agent keeps a row' keeps_row 1
with_npm / 'npm uninstall --global murmuration-cluster; ! command -v murmur' >/dev/null 2>&1
check 'npm installs it from the file of the release' with_npm /release "$(said docs/install.md 'npm install --global ./')"
check 'its agent keeps a row' keeps_row 1
check 'npm installs the library from a checkout' with_npm /program "npm init --yes; $(said docs/install.md 'npm install "./')"
in=/program check 'a program imports it' on 1 "node --input-type module --eval \"import { runAgent } from 'murmuration-cluster'\""
five() {
  started 2 "{ cd /path/to/checkout; $(said README.md 'npm start')
    }" && within 180 on 2 'murmur status | grep "5 up; settled"' || ! on 2 'tail log'
}
check 'npm start has five agents in one ring' five
no_hosts

image_with pipx debian:bookworm-slim 'apt-get install pipx'
shared=(--volume "$folder/opt:/opt" --volume "$folder/bin:/usr/local/bin")
hosts pipx --interactive --init "${shared[@]}" --entrypoint sh
check 'pipx installs it without Node' online pipx /release "! command -v node && $(said docs/install.md 'PIPX_HOME=')"
check 'its agent keeps a row' keeps_row 1
check 'the files of a service are where the page says' on 1 "cd $(said docs/install.md '/opt/pipx/'); ls agent.yaml murmur.service"
no_hosts
rm -rf "$folder"

# Debian's Docker, on a host of its own. There it can load an image, but not start one.
image_with docker debian:bookworm-slim 'apt-get install docker.io'
hosts docker --interactive --init --entrypoint sh
started 1 'dockerd --iptables=false --ip-forward=false --bridge=none --storage-driver vfs'
within 60 on 1 'docker info' >/dev/null 2>&1 || on 1 'tail log'
in=/release check 'Docker loads the image, with its health check' on 1 "$(said docs/install.md 'podman load' | sed s/podman/docker/)
  docker inspect --format '{{.Config.Healthcheck.Test}}' localhost/murmur:0.2.0 | grep MURMUR_HEALTH_FILE"
verdict

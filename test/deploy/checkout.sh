#!/usr/bin/env bash
# Tests the installation from a checkout, with npm and with pipx, and `docker
# load`. Only the installation has network access. Agents run afterwards, on hosts that mount the
# same directories.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
require root image:debian:bookworm-slim "$WORK/node" "$CHECKOUT/release/SHA256SUMS"
folder=$WORK/ways
rm -rf "$folder"
mkdir -p "$folder"/{opt,bin,program}
copy_source "$folder/checkout"
cp -a "$WORK/node" "$folder/local"
online() { # IMAGE FOLDER SCRIPT
  podman run --pull=never --rm --name "$space-making" --network host "${shared[@]}" --volume "$CHECKOUT/release:/release:ro" --workdir "$2" \
    --volume /etc/ssl/certs/ca-certificates.crt:/ca.crt:ro --env PIP_CERT=/ca.crt --env 'PIP_*INDEX_URL' "$1" bash -ec "$3"
}

shared=(--volume "$folder/local:/usr/local" --volume "$folder/checkout:/path/to/checkout" --volume "$folder/program:/program")
with_npm() { online debian:bookworm-slim "$@"; }
hosts debian:bookworm-slim --interactive --init "${shared[@]}"
check 'npm installs the command from a checkout' with_npm /path/to/checkout "$(doc_command docs/packages.md 'npm install --global "')"
check 'an agent installed from a checkout keeps a row across a restart' row_survives_restart 1
with_npm / 'npm uninstall --global murmuration-cluster; ! command -v murmur' >/dev/null 2>&1
check 'npm installs the command from the release tarball' with_npm /release "$(doc_command docs/packages.md 'npm install --global ./')"
check 'an agent installed from the tarball keeps a row across a restart' row_survives_restart 1
check 'npm installs the library from a checkout' with_npm /program "npm init --yes; $(doc_command docs/packages.md 'npm install "./')"
in=/program check 'an application imports the library' on 1 "node --input-type module --eval \"import { runAgent } from 'murmuration-cluster'\""
start_five_agents() {
  start_in_background 2 "{ cd /path/to/checkout; $(doc_command README.md 'npm start')
    }" && within 180 on 2 'murmur status | grep "5 up; settled"' || ! on 2 'tail log'
}
check 'npm start forms a ring of five agents' start_five_agents
remove_hosts

image_with pipx debian:bookworm-slim 'apt-get install pipx'
shared=(--volume "$folder/opt:/opt" --volume "$folder/bin:/usr/local/bin")
hosts pipx --interactive --init "${shared[@]}" --entrypoint sh
check 'pipx installs the command on a host without Node' online pipx /release "! command -v node && $(doc_command docs/packages.md 'PIPX_HOME=')"
check 'an agent installed with pipx keeps a row across a restart' row_survives_restart 1
check 'the service files are at the documented path' on 1 "cd $(doc_command docs/packages.md '/opt/pipx/'); ls agent.yaml murmur.service"
remove_hosts
rm -rf "$folder"

# Debian's Docker, inside a container. There it can load an image, but not run one.
image_with docker debian:bookworm-slim 'apt-get install docker.io'
hosts docker --interactive --init --entrypoint sh
start_in_background 1 'dockerd --iptables=false --ip-forward=false --bridge=none --storage-driver vfs'
within 60 on 1 'docker info' >/dev/null 2>&1 || on 1 'tail log'
in=/release check 'Docker loads the image, with its health check' on 1 "$(doc_command docs/packages.md 'podman load' | sed s/podman/docker/)
  docker inspect --format '{{.Config.Healthcheck.Test}}' localhost/murmur:0.15.0 | grep MURMUR_HEALTH_FILE"
print_summary

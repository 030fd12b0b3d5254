#!/usr/bin/env bash
# Starts deploy/compose.yaml with docker-compose, and podman in the place of Docker. podman makes its networks in a
# network namespace of its own, so nothing of the machine's changes.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
export DOCKER_HOST=unix://$WORK/podman.sock
end() {
  docker-compose --file "$CHECKOUT/deploy/compose.yaml" down --volumes --timeout 15 >/dev/null 2>&1 || true
  kill "${checks:-}" "${service:-}" 2>/dev/null || true
  sleep 1
  ip netns delete $space 2>/dev/null || true
}
trap end EXIT
compose() { docker-compose --file "$CHECKOUT/deploy/compose.yaml" "$@"; }
agent() { compose exec -T "$@"; }
# docker-compose builds only by Docker's BuildKit: image.sh has made the image.
docker() { shift; docker-compose "${@/#--build/--no-build}" </dev/null; }
cd "$CHECKOUT"

check 'the file is valid' compose config --quiet
ip netns add $space
ip -n $space link set lo up
nsenter --net="/run/netns/$space" podman system service --time 0 "$DOCKER_HOST" >"$WORK/podman.log" 2>&1 &
service=$!
within 10 test -S "$WORK/podman.sock"
# podman has systemd run the health checks at their times. Where there is none, this does.
(while sleep 5; do for each in $(podman ps --quiet); do podman healthcheck run "$each" || true; done; done) >"$WORK/checks.log" 2>&1 &
checks=$!
podman tag localhost/murmur:0.2.0 docker.io/library/murmur
from=$SECONDS
check 'it starts, and its agents get ready' eval "$(said docs/kubernetes.md 'docker compose --file deploy/compose.yaml up')"
echo "after $((SECONDS - from)) s"
compose ps --all
check 'five nodes have a ring' within 30 eval "$(said docs/kubernetes.md 'docker compose --file deploy/compose.yaml exec') | grep '5 up; settled'"
agent n1 murmur status || true
agent n1 murmur doctor || true
from=$SECONDS
check 'it stops' compose stop
echo "after $((SECONDS - from)) s"
compose ps --all
verdict

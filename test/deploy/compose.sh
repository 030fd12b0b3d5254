#!/usr/bin/env bash
# Starts deploy/compose.yaml with docker-compose, using podman instead of Docker. podman runs in its
# own network namespace, so the machine's network is not changed.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
require root docker-compose ip nsenter image:localhost/murmur:0.15.0
export DOCKER_HOST=unix://$WORK/podman.sock
end() {
  docker-compose --file "$CHECKOUT/deploy/compose.yaml" down --volumes --timeout 15 >/dev/null 2>&1 || true
  kill "${checks:-}" "${service:-}" 2>/dev/null || true
  sleep 1
  ip netns delete "$space" 2>/dev/null || true
}
trap end EXIT
compose() { docker-compose --file "$CHECKOUT/deploy/compose.yaml" "$@"; }
agent() { compose exec -T "$@"; }
# docker-compose can build only with Docker's BuildKit, so use the image of image.sh instead.
docker() { shift; docker-compose "${@/#--build/--no-build}" </dev/null; }
cd "$CHECKOUT"

check 'the Compose file is valid' compose config --quiet
ip netns add "$space"
ip -n "$space" link set lo up
nsenter --net="/run/netns/$space" podman system service --time 0 "$DOCKER_HOST" >"$WORK/podman.log" 2>&1 &
service=$!
within 10 test -S "$WORK/podman.sock"
# podman relies on systemd timers for health checks. This loop replaces them.
(while sleep 5; do for each in $(podman ps --quiet); do podman healthcheck run "$each" || true; done; done) >"$WORK/checks.log" 2>&1 &
checks=$!
podman tag localhost/murmur:0.15.0 docker.io/library/murmur
from=$SECONDS
check 'the services start and become healthy' eval "$(doc_command docs/kubernetes.md 'docker compose --file deploy/compose.yaml up')"
echo "after $((SECONDS - from)) s"
compose ps --all
[ "$failed" = 0 ] || compose logs --no-color
check 'five nodes form a ring' within 30 eval "$(doc_command docs/kubernetes.md 'docker compose --file deploy/compose.yaml exec') | grep '5 up; settled'"
agent n1 murmur status || true
agent n1 murmur doctor || true
from=$SECONDS
check 'the services stop' compose stop
echo "after $((SECONDS - from)) s"
compose ps --all
print_summary

#!/usr/bin/env bash
# Checks that the release is reproducible: builds it here, and from a copy in another directory.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
require npm git python3 podman rpmbuild "$CHECKOUT/node_modules" image:debian:bookworm-slim
cd "$CHECKOUT"
check 'one package for this machine builds' eval "$(doc_command docs/install.md 'npm run package')"
check 'the release builds' eval "$(doc_command docs/packages.md 'npm run release')"
rebuild_matches() {
  rm -rf "$WORK/again" && copy_source "$WORK/again" && cp -a node_modules "$WORK/again/" &&
    (cd "$WORK/again" && npm run release) && diff {.,"$WORK/again"}/release/SHA256SUMS && rm -rf "$WORK/again"
}
check 'a second build produces identical files' rebuild_matches
check 'the release includes the image and the .rpm' eval 'grep -- -image- release/SHA256SUMS && grep "[.]rpm$" release/SHA256SUMS'
print_summary

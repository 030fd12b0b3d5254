#!/usr/bin/env bash
# Makes the release twice: here, and from a copy of the source in another folder.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
cd "$CHECKOUT"
check 'the release is made' eval "$(said docs/install.md 'npm run release')"
again() {
  rm -rf "$WORK/again" && source_to "$WORK/again" && cp -a node_modules "$WORK/again/" &&
    (cd "$WORK/again" && npm run release) && diff {.,"$WORK/again"}/release/SHA256SUMS && rm -rf "$WORK/again"
}
check 'made again, each file has the same bytes' again
check 'the image and the .rpm are among them' eval 'grep -- -image- release/SHA256SUMS && grep "[.]rpm$" release/SHA256SUMS'
verdict

#!/bin/sh
# Lints the files in this directory with whichever of shellcheck, systemd-analyze, helm and
# kubernetes-validate (pip install kubernetes-validate) are installed.
set -eu
cd "$(dirname "$0")"

has() { command -v "$1" >/dev/null || { echo "skipped: $1 is not installed"; false; }; }

if has shellcheck; then shellcheck --shell sh ./*.sh; fi
if has systemd-analyze; then systemd-analyze verify ./murmur.service; fi
if has helm; then
  rendered=$(mktemp)
  trap 'rm "$rendered"' EXIT
  for values in secret=some,tls=false secret=some,tls=other,ipv6=true; do
    helm lint --quiet --set $values helm
    helm template murmur helm --set $values --kube-version 1.34.0 >"$rendered"
    if has kubernetes-validate; then kubernetes-validate --strict --quiet "$rendered"; fi
  done
fi

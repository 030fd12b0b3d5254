#!/usr/bin/env bash
# Installs what the other scripts need: Kubernetes, Helm, etcd, CoreDNS and docker-compose into $WORK/env, and
# containerd, podman and others from Debian.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
require root micromamba apt-get
[ -e "$WORK/env/bin/kubelet" ] || micromamba create -y -q -p "$WORK/env" -c conda-forge kubernetes-helm=4 kubernetes-server=1.34 \
  kubernetes-client=1.34 kubernetes-node=1.34 etcd=3.4 coredns docker-compose
DEBIAN_FRONTEND=noninteractive apt-get install -qqy --no-install-recommends podman buildah containerd runc conmon netavark aardvark-dns \
  containernetworking-plugins catatonit conntrack debootstrap iproute2 nftables iptables systemd \
  prometheus rpm

#!/usr/bin/env bash
# A real single-node Kubernetes cluster, in its own namespaces and cgroup:
#   cluster.sh up            starts it; needs root, and a prior run of tools.sh and bases.sh
#   cluster.sh run COMMAND   runs a command in it, such as `kubectl get pods`
#   cluster.sh load IMAGE    copies an image from podman to the node
#   cluster.sh down          stops it and its pods; the files stay in $WORK
#   cluster.sh api COMMAND   runs a command against a temporary API server; needs root, etcd, kube-apiserver, kubectl
# All processes share one PID namespace, so the kernel kills them when its first process exits.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
node=$WORK/node1 group=k8-murmur
[[ ${1:-} != api* ]] || node=$WORK/api
mkdir -p "$node"/{pki,log,kubelet,containerd,volumes,cni,etcd}
export KUBECONFIG=$node/admin.conf KUBECACHEDIR=$node/cache

inside() {
  for tree in /sys/fs/cgroup/*/"$group"; do echo "$BASHPID" >"$tree/cgroup.procs"; done
  exec nsenter --target "$(cat "$node/holder")" --all -- env PATH="$PATH" KUBECONFIG="$KUBECONFIG" "$@"
}
daemon() { # NAME COMMAND...
  local name=$1
  shift
  (inside "$@" </dev/null >"$node/log/$name" 2>&1) &
  disown
}

certificates() {
  cd "$node/pki"
  [ -e admin.crt ] && return
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 365 -subj /CN=k8-ca -keyout ca.key -out ca.crt
  openssl genrsa -out accounts.key 2048
  openssl rsa -in accounts.key -pubout -out accounts.pub
  sign() { # FILE SUBJECT [NAMES]
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj "$2" -keyout "$1.key" -out "$1.csr"
    openssl x509 -req -in "$1.csr" -CA ca.crt -CAkey ca.key -CAcreateserial -days 365 -out "$1.crt" \
      -extfile <(echo "subjectAltName=${3:-DNS:none}"; echo extendedKeyUsage=serverAuth,clientAuth)
  }
  sign api /CN=kube-apiserver DNS:kubernetes.default.svc,DNS:localhost,IP:127.0.0.1,IP:10.200.0.1,IP:10.96.0.1
  sign kubelet /O=system:nodes/CN=system:node:node1 DNS:node1,IP:10.200.0.1
  sign admin /O=system:masters/CN=admin
}
kubeconfig() { # FILE CERTIFICATE
  kubectl config --kubeconfig "$1" set-cluster k8 --server https://127.0.0.1:6443 --embed-certs \
    --certificate-authority "$node/pki/ca.crt"
  kubectl config --kubeconfig "$1" set-credentials me --embed-certs \
    --client-certificate "$node/pki/$2.crt" --client-key "$node/pki/$2.key"
  kubectl config --kubeconfig "$1" set-context k8 --cluster k8 --user me
  kubectl config --kubeconfig "$1" use-context k8
}

# PID 1 of the namespaces: it mounts what containers need, and reaps orphaned processes.
holder() {
  mount --make-rprivate /
  mount -t proc proc /proc
  mount -t sysfs sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while IFS=: read -r _ controller _; do
    case $controller in
      '') mkdir /sys/fs/cgroup/unified; mount -t cgroup2 cgroup2 /sys/fs/cgroup/unified ;;
      name=*) mkdir "/sys/fs/cgroup/${controller#name=}"; mount -t cgroup -o "none,$controller" cgroup "/sys/fs/cgroup/${controller#name=}" ;;
      *) mkdir "/sys/fs/cgroup/$controller"; mount -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$controller" ;;
    esac
  done </proc/self/cgroup
  mount -t tmpfs tmpfs /run
  mount -t tmpfs tmpfs /var/log
  mkdir -p /run/lock
  mount --bind "$node/kubelet" /var/lib/kubelet
  # The kubelet would set these sysctls machine-wide. Mount the expected values over them instead.
  while read -r name value; do
    echo "$value" >"$node/sysctl-${name//\//-}"
    mount --bind "$node/sysctl-${name//\//-}" "/proc/sys/$name"
  done <<END
vm/overcommit_memory 1
vm/panic_on_oom 0
kernel/panic 10
kernel/panic_on_oops 1
kernel/keys/root_maxkeys 1000000
kernel/keys/root_maxbytes 25000000
END
  hostname node1
  ip link set lo up
  ip link add k8lan type bridge
  ip address add 10.200.0.1/24 dev k8lan
  ip address add fd00:200::1/64 dev k8lan nodad
  ip link set k8lan up
  ip route add default dev k8lan
  ip -6 route add default dev k8lan
  for name in net/ipv4/ip_forward net/ipv6/conf/all/forwarding net/bridge/bridge-nf-call-iptables net/bridge/bridge-nf-call-ip6tables; do
    echo 1 >"/proc/sys/$name"
  done
  touch /run/ready
  trap 'exit 0' TERM
  while :; do sleep 86400 & wait $! || true; done
}

settings() {
  cat >"$node/cni/10-k8.conflist" <<END
{ "cniVersion": "0.4.0", "name": "k8", "plugins": [
  { "type": "bridge", "bridge": "k8pods", "isGateway": true, "hairpinMode": true,
    "ipam": { "type": "host-local", "dataDir": "/run/cni",
      "ranges": [[{ "subnet": "10.244.0.0/24" }], [{ "subnet": "fd00:244::/64" }]],
      "routes": [{ "dst": "0.0.0.0/0" }, { "dst": "::/0" }] } },
  { "type": "portmap", "capabilities": { "portMappings": true } }] }
END
  cat >"$node/containerd.toml" <<END
version = 2
root = "$node/containerd"
state = "/run/containerd"
[grpc]
  address = "/run/containerd/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:1"
  restrict_oom_score_adj = true
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "$node/cni"
END
  cat >"$node/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: 10.200.0.1
authentication: { anonymous: { enabled: false }, webhook: { enabled: false }, x509: { clientCAFile: $node/pki/ca.crt } }
authorization: { mode: AlwaysAllow }
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
clusterDomain: cluster.local
clusterDNS: [10.200.0.1]
resolvConf: $node/resolv.conf
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
evictionHard: { memory.available: 100Mi, nodefs.available: 1%, imagefs.available: 1% }
imageGCHighThresholdPercent: 100
END
  echo nameserver 127.0.0.1 >"$node/resolv.conf"
  cat >"$node/proxy.yaml" <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: { kubeconfig: $KUBECONFIG }
mode: nftables
clusterCIDR: 10.244.0.0/16,fd00:244::/64
conntrack: { maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s }
END
  cat >"$node/Corefile" <<END
.:53 {
  bind 10.200.0.1
  errors
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig $KUBECONFIG
  }
  cache 30
}
END
  cat >"$node/first.yaml" <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: folder, annotations: { storageclass.kubernetes.io/is-default-class: 'true' } }
provisioner: k8/folder
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Delete
END
}

credentials() {
  (certificates >"$node/log/certificates" 2>&1)
  kubeconfig "$KUBECONFIG" admin >/dev/null
}
start_api() {
  daemon etcd etcd --data-dir "$node/etcd" --unsafe-no-fsync
  daemon apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.200.0.1 \
    --service-cluster-ip-range 10.96.0.0/16,fd00:96::/112 --authorization-mode Node,RBAC \
    --tls-cert-file "$node/pki/api.crt" --tls-private-key-file "$node/pki/api.key" --client-ca-file "$node/pki/ca.crt" \
    --kubelet-client-certificate "$node/pki/admin.crt" --kubelet-client-key "$node/pki/admin.key" \
    --service-account-key-file "$node/pki/accounts.pub" --service-account-signing-key-file "$node/pki/accounts.key" \
    --kubelet-preferred-address-types InternalIP --service-account-issuer https://kubernetes.default.svc --allow-privileged
}

# An API server needs neither mounts nor cgroups, so this runs on any Linux.
api() {
  require root openssl etcd kube-apiserver kubectl
  exec unshare --net --pid --fork --kill-child "$scripts/cluster.sh" api_inside "$@"
}
api_inside() {
  # shellcheck disable=SC2317 # It replaces the function that `daemon` and `kube` call.
  inside() { exec "$@"; }
  # The servers run for only about 30 s, so trade memory for less garbage collection.
  export GOGC=800
  ip link set lo up
  rm -rf "$node/etcd"
  credentials
  start_api
  within 120 kube get --raw /readyz >/dev/null 2>&1 || ! tail "$node"/log/{etcd,apiserver}
  "$@"
}

up() {
  require root cgroup-v1 openssl etcd kube-{apiserver,controller-manager,scheduler,proxy} kubelet kubectl coredns \
    containerd podman buildah catatonit nft /usr/lib/cni/bridge "$CONTAINERS_CONF"
  if [ -e "$node/holder" ] && kill -0 "$(cat "$node/holder")" 2>/dev/null; then echo 'the cluster is already running'; return; fi
  credentials
  kubeconfig "$node/kubelet.conf" kubelet >/dev/null
  settings
  rm -rf "$node/etcd" "$node/kubelet"
  mkdir -p "$node/kubelet" "$node/etcd" /var/lib/kubelet
  for tree in /sys/fs/cgroup/*/; do
    mkdir -p "$tree$group"
    for file in cpuset.cpus cpuset.mems; do
      if [ -e "$tree$file" ]; then cat "$tree$file" >"$tree$group/$file"; fi
    done
    # Limit the cluster to one CPU, but raise its shares so that it is not starved on a busy
    # machine.
    if [ -e "$tree$group/cpu.cfs_quota_us" ]; then
      echo 100000 >"$tree$group/cpu.cfs_quota_us"
      echo 4096 >"$tree$group/cpu.shares"
    fi
  done
  (
    for tree in /sys/fs/cgroup/*/"$group"; do echo "$BASHPID" >"$tree/cgroup.procs"; done
    export WORK
    exec unshare --mount --net --pid --cgroup --ipc --uts --fork "$scripts/cluster.sh" holder
  ) </dev/null >"$node/log/holder" 2>&1 &
  local outer=$!
  disown
  within 10 pgrep -P $outer >"$node/holder"
  within 10 nsenter --target "$(cat "$node/holder")" --mount test -e /run/ready

  start_api
  daemon containerd containerd --config "$node/containerd.toml"
  within 60 kube get --raw /readyz >/dev/null 2>&1
  daemon controllers kube-controller-manager --kubeconfig "$KUBECONFIG" --use-service-account-credentials \
    --service-account-private-key-file "$node/pki/accounts.key" --root-ca-file "$node/pki/ca.crt" --leader-elect=false
  daemon scheduler kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
  pause
  daemon kubelet kubelet --kubeconfig "$node/kubelet.conf" --config "$node/kubelet.yaml" --node-ip 10.200.0.1,fd00:200::1 \
    --hostname-override node1 --root-dir /var/lib/kubelet
  daemon proxy kube-proxy --config "$node/proxy.yaml" --hostname-override node1
  daemon dns coredns -conf "$node/Corefile"
  daemon volumes "$scripts/volumes.sh" "$node/volumes"
  kube apply -f "$node/first.yaml" >/dev/null
  within 60 kube wait --for condition=Ready node/node1 --timeout 5s >/dev/null 2>&1
  within 30 kube get serviceaccount default >/dev/null 2>&1
  kube get nodes -o wide
}

kube() { (inside kubectl "$@"); }

# Builds and loads the pause image, which holds a pod's network namespace.
pause() {
  if ! podman image exists localhost/pause:1; then
    local new
    new=$(buildah from scratch)
    buildah copy --quiet "$new" "$(command -v catatonit)" /pause >/dev/null
    buildah config --entrypoint '["/pause","-P"]' "$new"
    buildah commit --quiet --rm "$new" localhost/pause:1 >/dev/null
  fi
  load localhost/pause:1
}

load() {
  rm -f "$node/image.tar"
  podman save --quiet --format docker-archive --output "$node/image.tar" "$1"
  (inside ctr --namespace k8s.io images import "$node/image.tar")
  rm "$node/image.tar"
}

down() {
  local pid
  pid=$(cat "$node/holder") || return 0
  kill -KILL "$pid" 2>/dev/null || true
  rm -f "$node/holder"
  sleep 1
  for tree in /sys/fs/cgroup/*/"$group"; do find "$tree" -depth -type d -exec rmdir {} + 2>/dev/null || true; done
}

what=${1:-}
shift || true
case $what in
  up | down | holder | api | api_inside) "$what" "$@" ;;
  load) load "$1" ;;
  run) inside "$@" ;;
  *) sed -n '2,9s/^# \{0,1\}//p' "$0"; exit 2 ;;
esac

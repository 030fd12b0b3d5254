#!/usr/bin/env bash
# Validates the chart with Helm and a real Kubernetes API server, for several sets of values.
# Installs nothing.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
[ "${1:-}" = inside ] || exec "$scripts/cluster.sh" api "$scripts/chart.sh" inside
chart=$CHECKOUT/deploy/helm
accepted() { # VALUES...: the API server accepts the rendered chart under restricted pod security
  local out
  out=$(helm template orders "$chart" --namespace k8-dry --set image=murmur:1 --set secret=keys,tls=false "$@" |
    kubectl create --namespace k8-dry --dry-run=server --validate=strict -f - 2>&1) || { echo "$out"; return 1; }
  if grep -i warning <<<"$out"; then return 1; fi
}
rejected() { ! helm template orders "$chart" --set secret=keys,tls=false "$@"; }

kubectl create namespace k8-dry >/dev/null
kubectl label namespace k8-dry --overwrite pod-security.kubernetes.io/{enforce,warn}=restricted >/dev/null
check 'helm lint passes' helm lint --strict "$chart" --set secret=keys,tls=false
check 'helm package succeeds' helm package "$chart" --destination "$WORK"
check 'the chart renders nothing without a secret' eval '! helm template orders "$chart" 2>&1 | grep -q "^kind"'
check 'valid with the default values' accepted
check 'tls is required' rejected --set tls=
check 'valid with TLS' accepted --set tls=orders-tls
check 'valid with IPv6' accepted --set ipv6=true
check 'valid with a storage class and volume deletion on scale-down' accepted --set storage.class=fast,storage.size=1Gi,storage.retention.whenScaled=Delete
check 'valid with a single empty rack' accepted --set 'racks[0].name=a,racks[0].replicas=0'
check 'valid with settings of all types' accepted --set settings.cluster=orders,settings.probePeriod=2000,settings.kv=true,settings.profile=calm
check 'valid with a numeric cluster name' accepted --set-string settings.cluster=2024
check 'valid with pull secrets, tolerations and annotations' accepted --set 'imagePullSecrets[0].name=registry' \
  --set 'tolerations[0].key=database,tolerations[0].operator=Exists' --set-string podAnnotations.owner=orders
check 'valid without Roles' accepted --set inTurn=false
no_operator() { local out; ! out=$(accepted --set 'tolerations[0].operator=Sometimes') && grep 'Unsupported value' <<<"$out"; }
check 'the API server rejects an invalid toleration' no_operator
check 'a value of the wrong type is rejected' rejected --set stopTimeout=soon
check 'the former name of stopTimeout is rejected' rejected --set patience=30
check 'valid with the defaults of chart 0.11.0' accepted --set patience=600,stopTimeout=null
check 'an unknown value is rejected' rejected --set replicas=3
print_summary

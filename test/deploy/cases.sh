#!/usr/bin/env bash
# Installs the chart on a real node as docs/kubernetes.md says, and does to it what that page describes, while a program
# writes rows: cases.sh [PART...], of changes, wrong, back, sizes, zone, secure, few. Needs the image of the release.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
folder=$WORK/orders
image=registry.example.org/murmur
typed() { "$method/cluster.sh" run bash -ec "cd $folder; PATH=$folder/bin:\$PATH; $1"; }
kube() { "$method/cluster.sh" run kubectl "$@"; }
murmur() { kube exec orders-a-0 -c agent -- murmur "$@"; }
racks() { # NAME=REPLICAS...: the zone of each is a label of the one node
  local each
  echo 'racks:' >"$folder/racks.yaml"
  for each; do
    echo "  - { name: ${each%=*}, replicas: ${each#*=}, nodeSelector: { zone-${each%=*}: here } }" >>"$folder/racks.yaml"
  done
}
upgrade() { # RACKS FLAGS...
  # shellcheck disable=SC2086
  racks $1
  shift
  "$method/cluster.sh" run helm upgrade orders "${CHART:-$CHECKOUT/deploy/helm}" --values "$folder/racks.yaml" --timeout 10m \
    --set secret=orders-keys,image=$image:0.2.1,patience=30 "$@"
}
ready() { # SECONDS: all pods run, as they are to run now
  local set
  for set in $(kube get statefulsets -o name); do kube rollout status "$set" --timeout "${1}s" || return 1; done
}
sees() { within 120 eval "murmur status | grep -q '$1'" || ! murmur status; }
failures() { kube logs client 2>/dev/null | sed -n 's/.* well, \([0-9]*\) failed/\1/p' | tail -1; }
unharmed() { # COMMAND...: no request of the program fails meanwhile
  local before
  sleep 3
  before=$(failures)
  "$@" || return 1
  sleep 3
  [ -n "$before" ] && [ "$(failures)" = "$before" ] || ! kube logs client | grep -v ' well, ' | tail -20
}
pods() { kube get pods --selector app.kubernetes.io/instance=orders --no-headers -o custom-columns=:metadata.name,:metadata.uid; }
refused() { # WHY UPGRADE...: it fails by itself, says why, and no pod or node has changed
  local why=$1 before from=$SECONDS
  shift
  before=$(pods; murmur status --json | grep '"epoch"')
  ! upgrade "$@" && [ $((SECONDS - from)) -lt 180 ] &&
    typed "$(said docs/kubernetes.md 'kubectl logs job/orders-shrink')" | grep -- "$why" &&
    [ "$(pods; murmur status --json | grep '"epoch"')" = "$before" ]
}
in_turn() { # COMMAND...: no two pods are stopping or not ready at a time
  "$@" &
  local busy=$! most=''
  while kill -0 $busy 2>/dev/null; do
    kube get pods --selector app.kubernetes.io/instance=orders --no-headers | grep -v '1/1 *Running' >"$folder/away" || true
    [ "$(wc -l <"$folder/away")" -lt 2 ] || most=$(cat "$folder/away")
    sleep 2
  done
  wait $busy && [ -z "$most" ] || ! echo "$most"
}
all_end() {
  typed "$(said docs/kubernetes.md 'kubectl get pods --selector')" || true
  within 90 eval '[ -z "$(pods)" ]'
}

begin() {
  rm -rf "$folder"
  mkdir -p "$folder/bin"
  ln -s "$CHECKOUT/deploy" "$folder/deploy"
  ln -s "$CHECKOUT/dist/murmur.js" "$folder/bin/murmur"
  "$method/cluster.sh" up >/dev/null
  kube label namespace default pod-security.kubernetes.io/warn=restricted >/dev/null
  kube label node node1 zone-{a,b,c}=here >/dev/null
  for tag in 0.2.0 0.2.1; do
    podman tag localhost/murmur:0.2.0 "$image:$tag"
    "$method/cluster.sh" load "$image:$tag" >/dev/null
  done
  racks a=2 b=1
  echo 'patience: 30' >>"$folder/racks.yaml"
  check 'the keys' typed "$(said docs/kubernetes.md 'murmur key new'); $(said docs/kubernetes.md 'murmur access new')
    $(said docs/kubernetes.md 'kubectl create secret')"
  check 'install' typed "$(said docs/kubernetes.md 'helm install')"
  check 'three agents have one ring' within 120 typed "$(said docs/kubernetes.md 'kubectl exec orders-a-0 -- murmur status') | grep '3 up; settled'"
  check 'no pod asks to found it, without saying that the chart does' eval \
    '! kube logs --selector murmur/rack --container agent --tail -1 | grep "cluster bootstrap" | grep -v "With the Helm chart"'
  ready 120 >/dev/null
  murmur keyspace create shop --replication dc1=3 --wait >/dev/null 2>&1
  kube create configmap client --from-file="$method/client.mjs" >/dev/null
  kube apply -f - >/dev/null 2>&1 <<END
apiVersion: v1
kind: Pod
metadata: { name: client }
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: client
      image: $image:0.2.0
      command: [node, /etc/client/client.mjs]
      volumeMounts: [{ name: code, mountPath: /etc/client }, { name: secret, mountPath: /etc/murmur/secret }]
  volumes: [{ name: code, configMap: { name: client } }, { name: secret, secret: { secretName: orders-keys } }]
END
  within 60 eval '[ -n "$(failures)" ]'
}

changes() {
  check 'a new image: one pod at a time, and no request fails' unharmed in_turn typed "$(said docs/kubernetes.md 'helm upgrade orders')"
  check 'all pods have it when Helm ends' eval "[ \$(kube get pods -o wide -o jsonpath='{..spec.containers[*].image}' | grep -o 0.2.1 | wc -l) = 3 ]"
  one_pod() { kube delete pod orders-a-1 && ready 120; }
  check 'a pod that is deleted comes back, and no request fails' unharmed one_pod
}

wrong() {
  check 'a wrong setting is refused before a pod stops' refused 'settings are invalid' 'a=2 b=1' --set settings.probePeriod=1
  check 'so is another name of the cluster' refused 'belong to cluster murmur' 'a=2 b=1' --set settings.cluster=other
  stuck() {
    local before
    before=$(pods | grep -v a-1)
    # Longer than any pod waits before it stops.
    ! upgrade 'a=2 b=1' --set resources.requests.cpu=500 --timeout 100s && [ "$(pods | grep -v a-1)" = "$before" ] &&
      typed "$(said docs/kubernetes.md 'kubectl logs job/orders-found')" | grep 'Waiting until all pods of orders-a'
  }
  check 'a pod that cannot start is the only one, and no request fails' unharmed stuck
  corrected() { upgrade 'a=2 b=1' && ready 120 && sees '3 up; settled'; }
  check 'the next upgrade corrects it' unharmed corrected
  late() { ! upgrade 'a=2 b=1' --set podAnnotations.late=yes --timeout 20s && within 300 eval 'kube get job orders-found | grep Complete' && ready 10; }
  check 'an upgrade goes on when Helm stops to wait' unharmed in_turn late
}

back() {
  rolled_back() {
    ! upgrade 'a=2 b=1' --set resources.requests.cpu=500 --timeout 40s && typed 'helm rollback orders --timeout 10m' && ready 120
  }
  check 'a rollback corrects it too' unharmed rolled_back
  from_released() {
    git -C "$CHECKOUT" archive --prefix released/ 1ad6ef40:deploy/helm | tar -xf - -C "$folder" &&
      CHART=$folder/released upgrade 'a=2 b=1' --set image=$image:0.2.0 && ready 300 &&
      in_turn typed "$(said docs/kubernetes.md 'helm upgrade orders')"
  }
  check 'a release of the earlier chart is upgraded one pod at a time' unharmed from_released
}

sizes() {
  grow() { upgrade 'a=2 b=2 c=1' && ready 300 && sees '5 up.*settled'; }
  check 'more pods, and no request fails' unharmed grow
  # Shop has three copies, each in a rack of its own as long as there are three.
  check 'a rack that is needed cannot go, and no other pod leaves' refused 'Cannot decommission orders-c-0' 'a=2 b=1'
  check 'nor can two pods of which either could' refused 'would remain' 'a=2 c=1 b=0'
  shrink() { upgrade 'a=2 b=1 c=1' && ready 300 && sees '4 up.*settled' && within 120 eval '! pods | grep b-1'; }
  check 'one pod less, and no request fails' unharmed shrink
  check 'the doctor finds nothing wrong with that' within 20 eval 'murmur doctor | grep -v ring.uneven | (! grep "^ - \|^!!")'
  check 'its volume is deleted' typed "$(said docs/kubernetes.md 'kubectl delete pvc data-')"
  paused() { typed "$(said docs/kubernetes.md 'kubectl scale statefulset --selector')" && all_end; }
  check 'a pause' paused
  continued() {
    typed "$(said docs/kubernetes.md 'kubectl scale statefulset orders-a')" && kube scale statefulset orders-b orders-c --replicas=1 &&
      ready 180 && sees '4 up.*settled' && murmur kv get shop k7
  }
  check 'after it each node is the same, and has its rows' continued
}

zone() {
  lost() {
    upgrade 'a=2 b=1 c=1' --force-conflicts && ready 300 && sees '4 up.*settled' && kube label node node1 zone-c- &&
      kube delete pod orders-c-0 && sees '3 up, 1 down'
  }
  check 'a zone is lost' lost
  check 'an upgrade without it says at once what to do' refused 'murmur remove orders-c-0' 'a=2 b=1'
  removed() { typed "$(said docs/kubernetes.md 'kubectl exec orders-a-0 -- murmur remove')" && upgrade 'a=2 b=1' && sees '3 up; settled'; }
  check 'and is made after that' unharmed removed
}

secure() {
  exchanged() {
    typed 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 90 -subj /CN=orders-api \
        -addext subjectAltName=DNS:orders-api -keyout tls.key -out tls.crt
      kubectl create secret generic orders-tls --from-file=tls.key --from-file=tls.crt --from-file=ca.crt=tls.crt' &&
      upgrade 'a=2 b=1' --set tls=orders-tls,ipv6=true && ready 120 && sees '3 up; settled'
  }
  check 'HTTPS and IPv6' exchanged
  # An agent tells of a silent seed within half a minute.
  check 'the second address of a pod is no closed port' eval 'sleep 40; murmur doctor | (! grep udp.blocked)'
  scraped() {
    local service
    service=$(kube get service orders-api -o 'jsonpath={.spec.clusterIP}')
    # Prometheus runs on the node, which does not ask the DNS of the pods.
    awk '/^With HTTPS/ { found = 1 } found && /^```$/ { exit } found == 2; found && /^```yaml/ { found = 2 }' "$CHECKOUT/docs/monitoring.md" |
      sed "s,/etc/prometheus/murmur-token,token,; s,/etc/prometheus/murmur-ca.crt,tls.crt,; s,//orders-api,//$service," >"$folder/prometheus.yml"
    echo 'global: { scrape_interval: 2s }' >>"$folder/prometheus.yml"
    typed 'timeout 100 prometheus --config.file prometheus.yml --storage.tsdb.path series --web.listen-address 127.0.0.1:9090 \
        >prometheus.log 2>&1 &
      trap "kill $!" EXIT
      for i in $(seq 80); do sleep 1; if promtool query instant http://127.0.0.1:9090 "sum(up)" | grep "=> 3 "; then exit; fi; done; false'
  }
  check 'Prometheus finds and asks all agents by the lines of docs/monitoring.md' scraped
  check 'and back' eval "upgrade 'a=2 b=1' && ready 120 && sees '3 up; settled'"
}

few() {
  murmur keyspace create pairs --replication dc1=2 --wait >/dev/null 2>&1 || true
  check 'one pod at a time, also where none can be spared' in_turn upgrade 'a=2 b=1' --set podAnnotations.few=yes,patience=5
  at_once() {
    ! upgrade 'a=2 b=1' --set patience=5 --timeout 20s && typed "$(said docs/kubernetes.md 'kubectl get statefulsets')" | grep 'orders-b patched$' &&
      ready 180
  }
  check 'racks that are held can be let go' at_once
}

trap '"$method/cluster.sh" down' EXIT
begin
[ $# -gt 0 ] || set -- changes wrong back sizes zone secure few
for part; do "$part"; done
check 'uninstall' typed "$(said docs/kubernetes.md 'helm uninstall')"
check 'the pods end once they are told to' all_end
check 'all volumes are deleted' typed "$(said docs/kubernetes.md 'kubectl delete pvc --selector')"
verdict

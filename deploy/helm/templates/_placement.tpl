{{- /*
The scheduling rules of a rack's pods. The argument is the list of the root context and the rack.

Each rack holds a replica of the same rows, so different racks avoid each other's hosts and zones.
With fewer than three racks, one rack holds several of a row's replicas, so all pods avoid each other.
All rules are preferences: they never keep a pod from being scheduled.
*/}}
{{- define "murmur.placement" }}
{{- $rack := last . }}
{{- $release := include "murmur.labels" (first .) | fromYaml }}
{{- $ownRack := dict "matchLabels" (merge (dict "murmur/rack" $rack.name) $release) }}
{{- $isOther := dict "key" "murmur/rack" "operator" "NotIn" "values" (list $rack.name) }}
{{- $otherRacks := dict "matchLabels" $release "matchExpressions" (list $isOther) }}
{{- $allPods := dict "matchLabels" $release }}
{{- $hasRackPerReplica := ge (len (first .).Values.racks) 3 }}
{{- $staysTogether := and $hasRackPerReplica (empty $rack.nodeSelector) }}
affinity:
  podAntiAffinity: {{- include "murmur.preferDomains" (ternary $otherRacks $allPods $hasRackPerReplica) | indent 4 }}
  {{- /* A rack that spread freely would leave no host or zone to the racks that are scheduled later. */}}
  {{- if $staysTogether }}
  podAffinity: {{- include "murmur.preferDomains" $ownRack | indent 4 }}
  {{- end }}
{{- /* This also replaces the scheduler's default constraints, which would spread every rack. */}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: {{ ternary $otherRacks $allPods $staysTogether | toJson }}
{{- end }}

{{- /* Affinity terms for the zones and hosts of the pods that match a label selector. */}}
{{- define "murmur.preferDomains" }}
preferredDuringSchedulingIgnoredDuringExecution:
  - { weight: 100, podAffinityTerm: { topologyKey: topology.kubernetes.io/zone, labelSelector: {{ toJson . }} } }
  - { weight: 50, podAffinityTerm: { topologyKey: kubernetes.io/hostname, labelSelector: {{ toJson . }} } }
{{- end }}

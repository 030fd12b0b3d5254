{{- /*
The resources of an agent. A memory limit below the request lowers the request: values that set only
a limit would otherwise be invalid, because of the default request.
*/}}
{{- define "murmur.resources" -}}
{{- $resources := deepCopy (.Values.resources | default (dict)) }}
{{- $request := get ($resources.requests | default (dict)) "memory" }}
{{- $limit := get ($resources.limits | default (dict)) "memory" }}
{{- $limitBytes := include "murmur.bytes" $limit | float64 }}
{{- if and $limitBytes (lt $limitBytes (include "murmur.bytes" $request | float64)) }}
{{- $_ := set $resources.requests "memory" $limit }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{- /* Converts a quantity such as 512Mi to bytes. The result is 0 if it is missing or unreadable. */}}
{{- define "murmur.bytes" -}}
{{- $unit := regexFind "[kKMG]i?$" (toString .) }}
{{- $factors := dict "k" 1e3 "M" 1e6 "G" 1e9 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 }}
{{- mulf (trimSuffix $unit (toString .)) (get $factors $unit | default 1) }}
{{- end }}

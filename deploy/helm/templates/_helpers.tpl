{{- define "murmur.labels" -}}
app.kubernetes.io/name: murmur
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "murmur.secret" -}}
{{ required "secret is required: pass --set secret=NAME, a Secret with the keys keyring, tokens and token. See docs/kubernetes.md." .Values.secret }}
{{- end }}

{{- define "murmur.security" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: { drop: [ALL] }
{{- end }}

{{- define "murmur.api" -}}
{{- if not (or .Values.tls (kindIs "bool" .Values.tls)) }}
{{- fail "tls is required: pass --set tls=NAME, a Secret with a certificate for the API, or --set tls=false for plain HTTP. See docs/kubernetes.md." }}
{{- end -}}
{{ ternary "http" "https" (empty .Values.tls) }}://{{ .Release.Name }}-api:7980
{{- end }}

{{- /* The names of all pods, separated by spaces. */}}
{{- define "murmur.pods" -}}
{{- $pods := list }}
{{- range $rack := .Values.racks }}
  {{- range $i := until (int $rack.replicas) }}
    {{- $pods = append $pods (printf "%s-%s-%d" $.Release.Name $rack.name $i) }}
  {{- end }}
{{- end }}
{{- join " " $pods }}
{{- end }}

{{- /* Environment variables that point the CLI at the agents' API. */}}
{{- define "murmur.clientEnv" -}}
- { name: MURMUR_API, value: '{{ include "murmur.api" . }}' }
- { name: MURMUR_TOKEN_FILE, value: /etc/murmur/secret/token }
{{- if .Values.tls }}
- { name: NODE_EXTRA_CA_CERTS, value: /etc/murmur/tls/ca.crt }
{{- end }}
{{- end }}

{{- define "murmur.secretMounts" -}}
- { name: secret, mountPath: /etc/murmur/secret }
{{- if .Values.tls }}
- { name: tls, mountPath: /etc/murmur/tls }
{{- end }}
{{- end }}

{{- define "murmur.secretVolumes" -}}
- { name: secret, secret: { secretName: {{ include "murmur.secret" . }}, defaultMode: 0400 } }
{{- with .Values.tls }}
- { name: tls, secret: { secretName: {{ . }}, defaultMode: 0400 } }
{{- end }}
{{- end }}

{{- /* The settings of all agents, as YAML. */}}
{{- define "murmur.settings" -}}
{{- /* Root owns the volume, so the agent creates a private subdirectory in it. */}}
{{- $own := dict
  "bind" (ternary "[::]:7946" "0.0.0.0:7946" .Values.ipv6)
  "seeds" (list (printf "%s:7946" .Release.Name))
  "dataDir" "/var/lib/murmur/node"
  "keyring" "/etc/murmur/secret/keyring"
  "tokensFile" "/etc/murmur/secret/tokens"
}}
{{- if .Values.tls }}
{{- $own = merge $own (dict "apiCert" "/etc/murmur/tls/tls.crt" "apiKey" "/etc/murmur/tls/tls.key") }}
{{- end }}
{{- merge (dict) .Values.settings $own | toYaml }}
{{- end }}

{{- /* Pull secrets and tolerations, shared by the pods of agents and Jobs. */}}
{{- define "murmur.scheduling" -}}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

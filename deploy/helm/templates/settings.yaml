apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "murmur.labels" . | nindent 4 }}
data:
  # Tells the hook Job of the next upgrade how to reach the running pods.
  api: {{ include "murmur.api" . }}
  pods: {{ include "murmur.pods" . | quote }}
  agent.yaml: |
    {{- include "murmur.settings" . | nindent 4 }}

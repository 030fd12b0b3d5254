# The headless Service through which agents discover each other, even before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "murmur.labels" . | nindent 4 }}
spec:
  clusterIP: None
  ipFamilyPolicy: {{ ternary "PreferDualStack" "SingleStack" .Values.ipv6 }}
  publishNotReadyAddresses: true
  selector: {{- include "murmur.labels" . | nindent 4 }}
  ports:
    - { name: gossip, port: 7946 }
    - { name: gossip-udp, port: 7946, protocol: UDP }
---
# The Service for applications. It routes to any ready agent.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-api
  labels: {{- include "murmur.labels" . | nindent 4 }}
spec:
  ipFamilyPolicy: {{ ternary "PreferDualStack" "SingleStack" .Values.ipv6 }}
  selector: {{- include "murmur.labels" . | nindent 4 }}
  ports:
    - { name: api, port: 7980 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "murmur.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "murmur.labels" . | nindent 6 }}

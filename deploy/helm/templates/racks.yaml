{{- $all := ternary "[::]" "0.0.0.0" .Values.ipv6 }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tls) }}
{{- range $rack := .Values.racks }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $.Release.Name }}-{{ $rack.name }}
  labels: &labels
    {{- include "murmur.labels" $ | nindent 4 }}
    murmur/rack: {{ $rack.name }}
spec:
  serviceName: {{ $.Release.Name }}
  replicas: {{ $rack.replicas }}
  # Agents that start wait for each other.
  podManagementPolicy: Parallel
  selector: { matchLabels: *labels }
  persistentVolumeClaimRetentionPolicy: {{- toYaml $.Values.storage.retention | nindent 4 }}
  template:
    metadata:
      labels: *labels
      annotations:
        murmur/settings: {{ toJson $.Values.settings | sha256sum }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ add ($.Values.stopTimeout | default $.Values.patience) 20 }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- include "murmur.placing" $ | indent 6 }}
      {{- with $rack.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: *labels }
      # By the name that its certificate has, a pod asks its own agent.
      hostAliases: [{ ip: '{{ ternary "::1" "127.0.0.1" $.Values.ipv6 }}', hostnames: ['{{ $.Release.Name }}-api'] }]
      securityContext:
        runAsNonRoot: true
        fsGroup: 7946
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        # The volume of a node that was decommissioned: others have all that it kept, and its pod is wanted again. Not
        # in the agent's own container, which starts once more when the node has left.
        - name: renew
          image: {{ $.Values.image }}
          command:
            - sh
            - -ec
            - cd /var/lib/murmur; if [ -e node/left ]; then cat node/left; mv node left; fi; rm -rf left
          securityContext: {{- include "murmur.security" $ | nindent 12 }}
          volumeMounts: [{ name: data, mountPath: /var/lib/murmur }]
      containers:
        - name: agent
          image: {{ $.Values.image }}
          # Here MURMUR_API is for commands: it says where to ask, not where to listen.
          args: [agent, --config, /etc/murmur/agent.yaml, --api, '{{ $all }}:7980']
          env:
            - { name: MURMUR_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: ADDRESS, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: MURMUR_ADVERTISE, value: '[$(ADDRESS)]:7946' }
            - { name: MURMUR_RACK, value: {{ quote $rack.name }} }
            {{- include "murmur.asking" $ | nindent 12 }}
          ports:
            - { name: gossip, containerPort: 7946 }
            - { name: gossip-udp, containerPort: 7946, protocol: UDP }
            - { name: api, containerPort: 7980 }
          # An agent that stands still cannot do what preStop asks for: it is not waited for.
          startupProbe:
            httpGet: { path: /livez, port: api, scheme: {{ $scheme }} }
            periodSeconds: 2
            failureThreshold: 150
            terminationGracePeriodSeconds: 10
          livenessProbe:
            httpGet: { path: /livez, port: api, scheme: {{ $scheme }} }
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 10
          readinessProbe: { httpGet: { path: /readyz, port: api, scheme: {{ $scheme }} }, periodSeconds: 5, timeoutSeconds: 5 }
          lifecycle:
            preStop:
              exec:
                # Services may send clients here for another moment. Then one pod at a time stops, of all racks: each
                # goes down while it has the lock, and the next one is not allowed to before it is back.
                command:
                  - sh
                  - -c
                  - sleep 5; exec timeout {{ $.Values.stopTimeout | default $.Values.patience }} murmur lock murmur/stopping --
                    murmur drain --if-safe --wait {{ $.Values.stopTimeout | default $.Values.patience }}
          resources: {{- toYaml $.Values.resources | nindent 12 }}
          securityContext: {{- include "murmur.security" $ | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/murmur }
            - { name: settings, mountPath: /etc/murmur/agent.yaml, subPath: agent.yaml }
            {{- include "murmur.secretMounts" $ | nindent 12 }}
      volumes:
        - { name: settings, configMap: { name: {{ $.Release.Name }} } }
        {{- include "murmur.secretVolumes" $ | nindent 8 }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ $.Values.storage.size }} } }
{{- end }}

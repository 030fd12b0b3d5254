{{- /* With no pods the cluster is paused: there is no agent to query or to take over ranges. */}}
{{- $pods := include "murmur.pods" . }}
{{- if $pods }}
{{- /* With --reuse-values, a release of an older chart has no inTurn value. */}}
{{- $inTurn := and (gt (len .Values.racks) 1) (ne (toString .Values.inTurn) "false") }}
{{- /* A Job runs once and cannot change, so each revision has its own. The hash is for `helm template`, whose revision is always 1. */}}
{{- $hash := list .Release.Name .Chart.Version .Values | toJson | sha256sum | trunc 6 }}
{{- $rolloutJob := printf "%s-rollout-%d-%s" (trunc 40 .Release.Name | trimSuffix ".") .Release.Revision $hash }}
{{- $sets := list }}
{{- range .Values.racks }}
  {{- $sets = append $sets (printf "%s-%s" $.Release.Name .name) }}
{{- end }}
{{- $hooks := dict "found" "post-install,post-upgrade,post-rollback" "shrink" "pre-upgrade,pre-rollback" }}
{{- if $inTurn }}
{{- range $task, $when := $hooks }}
{{- $name := printf "%s-%s" $.Release.Name $task }}
{{- range $kind := list "ServiceAccount" "Role" "RoleBinding" }}
---
apiVersion: {{ ternary "v1" "rbac.authorization.k8s.io/v1" (eq $kind "ServiceAccount") }}
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  labels: {{- include "murmur.labels" $ | nindent 4 }}
  {{- /* The other RBAC objects are not hooks, because their Jobs continue after Helm has given up. */}}
  {{- if eq $task "shrink" }}
  annotations:
    helm.sh/hook: {{ $when }}
    helm.sh/hook-weight: '-1'
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  {{- end }}
{{- if eq $kind "Role" }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: {{ toJson $sets }}, verbs: [get, patch] }
  - { apiGroups: [batch], resources: [jobs], resourceNames: [{{ quote $rolloutJob }}], verbs: [{{ ternary "get" "delete" (eq $task "found") }}] }
{{- else if eq $kind "RoleBinding" }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }} }]
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- /* The rollout Job is not a hook, because Helm skips the later hooks if its --wait fails. */}}
{{- range $job := concat (list "found" "shrink") (ternary (list "rollout") (list) $inTurn) }}
{{- /* The script of an older image would take an unknown task for shrink. */}}
{{- $task := ternary "found" $job (eq $job "rollout") }}
{{- $name := printf "%s-%s" $.Release.Name $task }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ ternary $rolloutJob $name (eq $job "rollout") }}
  labels: {{- include "murmur.labels" $ | nindent 4 }}
  {{- with get $hooks $job }}
  annotations:
    helm.sh/hook: {{ . }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
  {{- end }}
spec:
  {{- if eq $job "rollout" }}
  # Helm does not delete the resources that only a failed revision has.
  ttlSecondsAfterFinished: 86400
  # Only this Job releases the paused racks, so no failure or eviction may end it.
  backoffLimit: 2147483647
  {{- else }}
  backoffLimit: 1
  {{- end }}
  # Do not retry an upgrade that was rejected or superseded.
  podFailurePolicy: { rules: [{ action: FailJob, onExitCodes: { operator: In, values: [2] } }] }
  template:
    {{- if eq $job "rollout" }}
    metadata:
      labels: { murmur/rollout: {{ quote $.Release.Name }} }
    {{- end }}
    spec:
      # Keep a failed pod, so that its log can be read.
      restartPolicy: Never
      # Node ignores SIGTERM when it is PID 1.
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: {{ $inTurn }}
      {{- if $inTurn }}
      serviceAccountName: {{ $name }}
      {{- end }}
      enableServiceLinks: false
      {{- include "murmur.scheduling" $ | indent 6 }}
      securityContext: { runAsNonRoot: true, fsGroup: 7946, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: ring
          image: {{ $.Values.image }}
          command: [node, /opt/murmur/deploy/helm/ring.mjs]
          args: {{- concat (list $task (printf "%s-" $.Release.Name)) (splitList " " $pods) | toYaml | nindent 12 }}
            {{- if and $inTurn (eq $task "shrink") }}
            {{- range $.Values.racks }}
            - --statefulset={{ include "murmur.statefulSet" (list $ .) | fromYaml | toJson | b64enc }}
            {{- end }}
            {{- end }}
          env:
            {{- include "murmur.clientEnv" $ | nindent 12 }}
            {{- if $inTurn }}
            - { name: RACKS, value: {{ join " " $sets | quote }} }
            - { name: REVISION, value: {{ quote $.Release.Revision }} }
            {{- if eq $job "rollout" }}
            - { name: ROLLOUT_ONLY, value: 'true' }
            {{- else }}
            - { name: ROLLOUT_JOB, value: {{ quote $rolloutJob }} }
            {{- end }}
            {{- end }}
            {{- if eq $task "shrink" }}
            - { name: TMPDIR, value: /dev/shm }
            - { name: SETTINGS, value: {{ include "murmur.settings" $ | fromYaml | toJson | replace "$" "$$" | quote }} }
            # In a pre-upgrade hook, the ConfigMap still describes the running pods.
            {{- range $variable, $key := dict "RUNNING_API" "api" "RUNNING_PODS" "pods" }}
            - name: {{ $variable }}
              valueFrom: { configMapKeyRef: { name: {{ $.Release.Name }}, key: {{ $key }}, optional: true } }
            {{- end }}
            {{- end }}
          # A Job needs little, and must fit beside the agents. Their limits satisfy the same quotas.
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: {{ dig "limits" (dict) ($.Values.resources | default (dict)) | toJson }}
          securityContext: {{- include "murmur.security" $ | nindent 12 }}
          volumeMounts: {{- include "murmur.secretMounts" $ | nindent 12 }}
      volumes: {{- include "murmur.secretVolumes" $ | nindent 8 }}
{{- end }}
{{- end }}

{{- $p := .Values.pipeline }}
{{- if and $p.configMap $p.files }}
{{- fail "set either pipeline.configMap or pipeline.files" }}
{{- end }}
{{- if $p.files }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-project
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "signalbox.labels" . | nindent 4 }}
data: {{- toYaml $p.files | nindent 2 }}
---
{{- end }}
{{- if or $p.configMap $p.files }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-apply
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "signalbox.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 10
  # Retry while the cluster starts, but not for an invalid project or a refused loss.
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {containerName: apply, operator: In, values: [2, 3, 4]}}
  template:
    metadata:
      labels: {{- include "signalbox.labels" . | nindent 8 }}
    spec:
      {{- include "signalbox.pod" . | nindent 6 }}
      restartPolicy: Never
      initContainers:
        # This also fails, and is retried, until a changed token or CA has reached the nodes.
        - name: connect
          command: [signalbox, query, SELECT 1]
          {{- include "signalbox.client" . | nindent 10 }}
      {{- if and $p.prune (not $p.allowLoss) }}
        # Pruning needs --yes, which would also confirm an edit that loses state.
        - name: apply
          command: [signalbox, apply, --set=gitops, --refuse-loss, /project]
          {{- include "signalbox.client" . | nindent 10 }}
            - {name: project, mountPath: /project, readOnly: true}
      containers:
        - name: prune
          command: [signalbox, apply, --set=gitops, --prune, --yes, /project]
      {{- else }}
      containers:
        - name: apply
          command:
            - signalbox
            - apply
            - --set=gitops
            - {{ ternary "--yes" "--refuse-loss" $p.allowLoss }}
            {{- if $p.prune }}
            - --prune
            {{- end }}
            - /project
      {{- end }}
          {{- include "signalbox.client" . | nindent 10 }}
            - {name: project, mountPath: /project, readOnly: true}
      volumes:
        {{- include "signalbox.clientVolume" . | nindent 8 }}
        - name: project
          configMap:
            name: {{ $p.configMap | default (printf "%s-project" .Release.Name) }}
            {{- with $p.items }}
            items: {{ toJson . }}
            {{- end }}
{{- end }}

{{- define "signalbox.join" -}}
{{- $peers := include "signalbox.peers" . | fromYamlArray -}}
backoffLimit: 30
template:
  metadata:
    labels: {{- include "signalbox.labels" . | nindent 6 }}
  spec:
    {{- include "signalbox.pod" . | nindent 4 }}
    restartPolicy: OnFailure
    initContainers:
      - name: add-1
        command: [signalbox, cluster, add, {{ index $peers 1 | quote }}]
        {{- include "signalbox.client" . | nindent 8 }}
    containers:
      - name: add-2
        command: [signalbox, cluster, add, {{ index $peers 2 | quote }}]
        {{- include "signalbox.client" . | nindent 8 }}
    volumes: {{- include "signalbox.clientVolume" . | nindent 6 }}
{{- end }}

{{- if eq (int .Values.replicas) 3 }}
# Adds the new pods after scaling up, and changes nothing if they are members. It is no hook, because hooks wait for
# the rollout, which waits for this. A Job cannot be edited, so its name follows its content.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-join-{{ include "signalbox.join" . | sha256sum | trunc 8 }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "signalbox.labels" . | nindent 4 }}
spec: {{- include "signalbox.join" . | nindent 2 }}
{{- end }}

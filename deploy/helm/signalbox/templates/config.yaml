apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "signalbox.labels" . | nindent 4 }}
data:
  core.yaml: |
    {{- include "signalbox.config" . | nindent 4 }}
  {{- with .Values.ca.alsoTrust }}
  trust.pem: {{ quote . }}
  {{- end }}

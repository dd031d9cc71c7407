{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "signalbox.labels" . | nindent 4 }}
    {{- with .Values.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "signalbox.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: https
      scheme: https
      authorization:
        credentials: {name: {{ include "signalbox.tokenSecret" . }}, key: metrics}
      tlsConfig:
        serverName: {{ include "signalbox.host" . }}
        ca: {secret: {name: {{ include "signalbox.caSecret" . }}, key: tls.crt}}
{{- end }}

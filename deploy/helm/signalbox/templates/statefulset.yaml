{{- $name := .Release.Name }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,47}$" $name) }}
{{- fail "the release name becomes a host name: begin with a letter, and use at most 48 letters, digits and hyphens" }}
{{- end }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- if and (gt $installed (int .Values.replicas)) (not .Values.membersRemoved) }}
{{- fail "fewer replicas than members would lose the quorum: see docs/kubernetes.md#scale" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "signalbox.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  # No node is ready alone, so all must start together.
  podManagementPolicy: Parallel
  serviceName: {{ $name }}-peers
  selector:
    matchLabels: {{- include "signalbox.selector" . | nindent 6 }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ quote .Values.persistence.size }}}}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
  template:
    metadata:
      labels: {{- include "signalbox.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ print (include "signalbox.config" .) .Values.ca.alsoTrust | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "signalbox.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: 60
      {{- if .Values.onePerHost }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "signalbox.selector" . | nindent 18 }}
      {{- end }}
      initContainers:
        - name: prepare
          command:
            - signalbox
            - prepare
            - --config=/etc/signalbox/core.yaml
            - --ca-dir=/run/signalbox/ca
            - --host={{ include "signalbox.host" . }},{{ $name }}.{{ .Release.Namespace }}.svc,localhost
            {{- range .Values.ca.extraHosts }}
            - {{ printf "--host=%s" . | quote }}
            {{- end }}
            {{- if .Values.ca.alsoTrust }}
            - --trust=/etc/signalbox/trust.pem
            {{- end }}
            {{- with .Values.restoreFrom }}
            - {{ printf "--restore=%s" . | quote }}
            - --restore-on={{ $name }}-0
            {{- end }}
          {{- include "signalbox.node" . | nindent 10 }}
            - {name: ca, mountPath: /run/signalbox/ca, readOnly: true}
      containers:
        - name: core
          command: [signalbox-core, --config=/etc/signalbox/core.yaml]
          {{- include "signalbox.node" . | nindent 10 }}
          ports:
            - {name: https, containerPort: 7400}
            - {name: agents, containerPort: 7401}
          startupProbe:
            httpGet: {scheme: HTTPS, path: /healthz, port: 7400}
            timeoutSeconds: 5
            periodSeconds: 5
            failureThreshold: 180
          livenessProbe:
            httpGet: {scheme: HTTPS, path: /healthz, port: 7400}
            timeoutSeconds: 5
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {scheme: HTTPS, path: /readyz, port: 7400}
            timeoutSeconds: 5
            periodSeconds: 5
            failureThreshold: 3
          lifecycle:
            # Load balancers need a moment to stop sending connections here.
            preStop: {sleep: {seconds: 5}}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: config, configMap: {name: {{ $name }}}}
        - {name: ca, secret: {secretName: {{ include "signalbox.caSecret" . }}, defaultMode: 288}}
        - {name: tokens, secret: {secretName: {{ include "signalbox.tokenSecret" . }}, defaultMode: 288}}
        {{- with .Values.receivers.secretName }}
        - {name: receivers, secret: {secretName: {{ . }}, defaultMode: 288}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "signalbox.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "signalbox.selector" . | nindent 6 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "signalbox.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
automountServiceAccountToken: false

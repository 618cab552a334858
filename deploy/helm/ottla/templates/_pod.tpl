{{/* What the pods of the nodes and of the jobs share. */}}

{{/* A string that Kubernetes passes on as it is, without expanding $(VARIABLE). */}}
{{- define "ottla.verbatim" -}}
{{ replace "$" "$$" . | quote }}
{{- end -}}

{{- define "ottla.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 2 }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- end -}}

{{- define "ottla.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{- define "ottla.serveArgs" -}}
- serve
- --config=/etc/ottla/server.properties
- --node-id=$(POD_INDEX)
- --join=$(MEMBERS)
- --bootstrap-expect=$(MEMBER_COUNT)
- --set=advertised.listeners={{ include "ottla.advertised" . }}
{{- end -}}

{{- define "ottla.volumeMounts" -}}
- {name: data, mountPath: /var/lib/kafka/data}
- {name: settings, mountPath: /etc/ottla}
{{- if .Values.tls.secret }}
- {name: certificate, mountPath: /etc/kafka/secrets, readOnly: true}
{{- end }}
{{- range $listener, $_ := .Values.tls.listeners }}
- {name: tls-{{ $listener }}, mountPath: /etc/kafka/listeners/{{ $listener }}, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end -}}

{{- define "ottla.nodeEnv" -}}
{{- $name := include "ottla.name" . -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: POD_INDEX
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
- name: MEMBERS
  valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: addresses}}
- name: MEMBER_COUNT
  valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: count}}
# With this and the login below, ottla's commands work inside the pod without flags.
- name: OTTLA_BROKERS
  value: $(POD_NAME).{{ include "ottla.domain" . }}:{{ if (.Values.tls.listeners).client }}9093{{ else }}9092{{ end }}
{{ include "ottla.sharedEnv" . }}
{{- end -}}

{{- define "ottla.sharedEnv" -}}
- name: HOST_IP
  valueFrom: {fieldRef: {fieldPath: status.hostIP}}
- name: OTTLA_SECRET
  valueFrom: {secretKeyRef: {name: {{ include "ottla.secretName" . | quote }}, key: secret}}
{{- if .Values.tls.secret }}
- name: OTTLA_CLIENT_TLS_CA
  value: /etc/kafka/secrets/ca.crt
{{- if regexMatch `ssl\.client\.auth":"required` (toJson .Values.config) }}
- {name: OTTLA_CLIENT_TLS_CERT, value: /etc/kafka/secrets/tls.crt}
- {name: OTTLA_CLIENT_TLS_KEY, value: /etc/kafka/secrets/tls.key}
{{- end }}
{{- end }}
{{- if .Values.sasl.secret }}
- name: OTTLA_CLIENT_USER
  value: {{ .Values.sasl.admin | quote }}
- name: OTTLA_CLIENT_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ quote .Values.sasl.secret }}, key: password}}
# The settings refer to these. The image's entry point makes any secret safe to paste there.
- name: CHART_NODE_PASSWORD
  value: $(OTTLA_SECRET)
- name: CHART_ADMIN_CREDENTIAL
  value: password="$(OTTLA_CLIENT_PASSWORD)"
{{- end }}
{{- include "ottla.objectStoreEnv" . }}
{{- with .Values.extraEnv }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end -}}

{{/* Not the nodes' selector, so that no service and no disruption budget counts a job's pod. */}}
{{- define "ottla.jobSelector" -}}
app.kubernetes.io/name: ottla-job
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* A hook may run before the chart's service account exists, so it must not ask for that one's cloud identity. */}}
{{- define "ottla.hookPod" -}}
{{- $labels := omit (.Values.podLabels | default dict) "azure.workload.identity/use" -}}
{{- $hooks := .Values.hooks | default dict -}}
metadata:
  labels: {{ merge (include "ottla.jobSelector" . | fromYaml) ($hooks.podLabels | default dict) $labels | toJson }}
  annotations: {{ merge dict ($hooks.podAnnotations | default dict) (.Values.podAnnotations | default dict) | toJson }}
spec:
  restartPolicy: Never
  {{- with (.Values.serviceAccount).name }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- include "ottla.podSpec" . | nindent 2 }}
{{- end -}}

{{/* A hook plays pod 0. It uses the internal listener, whose certificate is always that of tls.secret. */}}
{{- define "ottla.hookEnv" -}}
{{- $name := include "ottla.name" . -}}
- {name: POD_NAME, value: {{ $name }}-0}
- {name: POD_INDEX, value: "0"}
- {name: MEMBERS, value: {{ include "ottla.seeds" . | quote }}}
- {name: MEMBER_COUNT, value: {{ .Values.replicas | int | quote }}}
- {name: OTTLA_BROKERS, value: $(MEMBERS)}
- {name: CHART_NAME, value: {{ $name }}}
- {name: CHART_SCALE_DOWN, value: "{{ if .Values.scaleDownTo }}true{{ end }}"}
{{- end -}}

{{/* Small requests, so that a hook fits beside the nodes. The nodes' limits, because some settings depend on them. */}}
{{- define "ottla.hookResources" -}}
requests: {cpu: 10m, memory: 64Mi}
limits: {{ pick ((.Values.resources).limits | default dict) "cpu" "memory" | toJson }}
{{- end -}}

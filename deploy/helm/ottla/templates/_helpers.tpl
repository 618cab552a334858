{{/* Short enough for the suffixes of pods, services and revision labels. */}}
{{- define "ottla.name" -}}
{{- $name := contains "ottla" .Release.Name | ternary .Release.Name (printf "%s-ottla" .Release.Name) -}}
{{- $name | trunc 48 | trimSuffix "-" -}}
{{- end -}}

{{- define "ottla.selector" -}}
app.kubernetes.io/name: ottla
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "ottla.labels" -}}
{{ include "ottla.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* The name that clients bootstrap from. */}}
{{- define "ottla.service" -}}
{{ include "ottla.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* A pod is POD.DOMAIN. */}}
{{- define "ottla.domain" -}}
{{ include "ottla.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* Every pod. One that the others did not look for could bootstrap a second cluster without their noticing. */}}
{{- define "ottla.seeds" -}}
{{- range $i := until (int .Values.replicas) -}}
{{ if $i }},{{ end }}{{ include "ottla.name" $ }}-{{ $i }}.{{ include "ottla.domain" $ }}:9093
{{- end -}}
{{- end -}}

{{- define "ottla.protocol" -}}
{{ if .Values.sasl.secret }}SASL_{{ end }}{{ if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end -}}

{{/* The label of a Kubernetes node that gives broker.rack, or nothing. */}}
{{- define "ottla.zoneLabel" -}}
{{- if not (hasKey (.Values.config | default dict) "broker.rack") -}}
{{ .Values.zoneLabel | default "" }}
{{- end -}}
{{- end -}}

{{- define "ottla.provision" -}}
{{ with .Values.provision }}{{ kindIs "string" . | ternary . (toYaml .) }}{{ end }}
{{- end -}}

{{- define "ottla.secretName" -}}
{{ .Values.clusterSecret | default (printf "%s-cluster" (include "ottla.name" .)) }}
{{- end -}}

{{/* The nodes' secret in base64: the installed one, or a new one that is the same for all templates. */}}
{{- define "ottla.secret" -}}
{{- if not .Values.generatedSecret -}}
{{- $installed := lookup "v1" "Secret" .Release.Namespace (include "ottla.secretName" .) -}}
{{- $_ := set .Values "generatedSecret" (dig "data" "secret" (randAlphaNum 48 | b64enc) $installed) -}}
{{- end -}}
{{ .Values.generatedSecret }}
{{- end -}}

{{- define "ottla.secretID" -}}
{{ include "ottla.secret" . | sha256sum | trunc 16 }}
{{- end -}}

{{- define "ottla.properties" -}}
{{- $protocol := include "ottla.protocol" . -}}
log.dirs=/var/lib/kafka/data
listeners=CLIENT://:9092,INTERNAL://:9093{{ if .Values.external.enabled }},EXTERNAL://:9094{{ end }}
listener.security.protocol.map=CLIENT:{{ $protocol }},INTERNAL:{{ $protocol }},EXTERNAL:{{ $protocol }}
inter.broker.listener.name=INTERNAL
ottla.console={{ .Values.console.mode }}
ottla.console.read.only={{ .Values.console.readOnly }}
{{- $ingress := (.Values.console.ingress).host }}
{{- $services := list (include "ottla.service" .) (printf "%s.%s" (include "ottla.name" .) .Release.Namespace) }}
ottla.console.hosts={{ concat .Values.console.hosts $services (list $ingress) | compact | join "," }}
{{- $httpLogins := or $ingress (and (.Values.monitoring).enabled (.Values.monitoring).secret) }}
{{- if and $httpLogins .Values.sasl.secret (not .Values.tls.secret) }}
ottla.http.plaintext.login=true
{{- end }}
{{- if .Values.tls.secret }}
ssl.keystore.location=/etc/kafka/secrets/tls.crt
ottla.ssl.key.location=/etc/kafka/secrets/tls.key
ssl.truststore.location=/etc/kafka/secrets/ca.crt
{{- end }}
{{- range $listener, $_ := .Values.tls.listeners }}
listener.name.{{ $listener }}.ssl.keystore.location=/etc/kafka/listeners/{{ $listener }}/tls.crt
listener.name.{{ $listener }}.ottla.ssl.key.location=/etc/kafka/listeners/{{ $listener }}/tls.key
{{- end }}
{{- with .Values.sasl }}{{ if .secret }}
sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.internal.sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.internal.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule \
  required username="ottla-node" password="${env:CHART_NODE_PASSWORD}";
ottla.scram.initial.users=SCRAM-SHA-512=[name={{ .admin }},${env:CHART_ADMIN_CREDENTIAL}]
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:{{ .admin }}
{{- end }}{{ end }}
{{- range $name, $value := .Values.config }}
{{- /* toJson keeps a large number from being printed with an exponent. */}}
{{ $name }}={{ kindIs "string" $value | ternary $value (toJson $value) | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end -}}

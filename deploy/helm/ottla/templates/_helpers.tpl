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

{{/* A pod of an earlier chart reads this too if its container restarts, so it must not need a new variable. */}}
{{- define "ottla.properties" -}}
{{- $protocol := include "ottla.protocol" . -}}
log.dirs=/var/lib/kafka/data
listeners=CLIENT://:9092,INTERNAL://:9093{{ if .Values.external.enabled }},EXTERNAL://:9094{{ end }}
listener.security.protocol.map=CLIENT:{{ $protocol }},INTERNAL:{{ $protocol }},EXTERNAL:{{ $protocol }}
inter.broker.listener.name=INTERNAL
ottla.console={{ .Values.console.mode }}
ottla.console.read.only={{ .Values.console.readOnly }}
ottla.console.hosts={{ append .Values.console.hosts (include "ottla.service" .) | join "," }}
{{- if .Values.tls.secret }}
ssl.keystore.location=/etc/kafka/secrets/tls.crt
ottla.ssl.key.location=/etc/kafka/secrets/tls.key
ssl.truststore.location=/etc/kafka/secrets/ca.crt
{{- end }}
{{- with .Values.sasl }}{{ if .secret }}
sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.internal.sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.internal.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule \
  required username="ottla-node" password="${env:OTTLA_SECRET}";
ottla.scram.initial.users=SCRAM-SHA-512=[name={{ .admin }},password="${env:OTTLA_CLIENT_PASSWORD}"]
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:{{ .admin }}
{{- end }}{{ end }}
{{- range $name, $value := .Values.config }}
{{- /* toJson keeps a large number from being printed with an exponent. */}}
{{ $name }}={{ kindIs "string" $value | ternary $value (toJson $value) | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end -}}

{{/* Flags that replace the two logins above with forms that take any secret, unless config or extraEnv sets them. */}}
{{- define "ottla.loginFlags" -}}
{{- $config := .Values.config | default dict -}}
{{- $variables := toJson .Values.extraEnv -}}
{{- $jaas := "listener.name.internal.scram-sha-512.sasl.jaas.config" -}}
{{- if not (or (hasKey $config $jaas) (regexMatch "_INTERNAL_SCRAM_+SHA_+512_SASL_JAAS_CONFIG" $variables)) }}
- >-
  --set={{ $jaas }}=org.apache.kafka.common.security.scram.ScramLoginModule
  required username="ottla-node" password="${env:CHART_NODE_PASSWORD}";
{{- end }}
{{- if not (or (hasKey $config "ottla.scram.initial.users") (contains "_SCRAM_INITIAL_USERS" $variables)) }}
- --set=ottla.scram.initial.users=SCRAM-SHA-512=[name={{ .Values.sasl.admin }},${env:CHART_ADMIN_CREDENTIAL}]
{{- end }}
{{- end -}}

{{/* Each pod looks up its external address here, because all pods share one template. */}}
{{- define "ottla.externalAddresses" -}}
{{- $e := .Values.external -}}
{{- if $e.enabled -}}
{{- if not (or .Values.sasl.secret $e.allowAnonymous) -}}
{{- fail "the external listener would admit anyone: set sasl.secret, or external.allowAnonymous=true" -}}
{{- end -}}
{{- if and (or $e.hosts (eq $e.type "LoadBalancer")) (lt (len $e.hosts) (int .Values.replicas)) -}}
{{- fail "external.hosts needs one host for each of the replicas" -}}
{{- end -}}
{{- range $i := until (int .Values.replicas) }}
{{- if $e.hosts }}
host.{{ $i }}={{ index $e.hosts $i }}
{{- end }}
port.{{ $i }}={{ eq $e.type "NodePort" | ternary (add $e.firstNodePort $i) 9094 }}
{{- end }}
{{- end -}}
{{- end -}}

{{- define "ottla.advertised" -}}
{{- $pod := printf "$(POD_NAME).%s" (include "ottla.domain" .) -}}
CLIENT://{{ $pod }}:9092,INTERNAL://{{ $pod }}:9093
{{- if .Values.external.enabled -}}
,EXTERNAL://{{ if .Values.external.hosts }}${file:/etc/ottla/external.properties:host.$(POD_INDEX)}
{{- else }}$(HOST_IP){{ end }}:${file:/etc/ottla/external.properties:port.$(POD_INDEX)}
{{- end -}}
{{- end -}}

{{/* The bytes of a quantity. Kubernetes respells them: 1024Mi is stored as 1Gi. */}}
{{- define "ottla.bytes" -}}
{{- $units := dict "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "m" 1e-3 -}}
{{- $units = merge $units (dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50) -}}
{{- $unit := regexFind "[A-Za-z]*$" . -}}
{{- mulf (trimSuffix $unit .) (get $units $unit | default 1) | ceil | int64 -}}
{{- end -}}

{{/* Kubernetes refuses to change a StatefulSet's claim template, and would not resize the existing claims anyway. */}}
{{- define "ottla.checkStorageSize" -}}
{{- $name := include "ottla.name" . -}}
{{- $size := .Values.storage.size -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- range dig "spec" "volumeClaimTemplates" list $set -}}
{{- $installed := toString .spec.resources.requests.storage -}}
{{- $growth := sub (include "ottla.bytes" $size) (include "ottla.bytes" $installed) -}}
{{- if lt $growth 0 -}}
{{- fail (printf "storage.size is %s, and Kubernetes cannot shrink a volume to %s." $installed $size) -}}
{{- else if gt $growth 0 -}}
{{- $kubectl := printf "\n  kubectl -n %s" $.Release.Namespace -}}
{{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $size))) | toJson -}}
{{- $steps := "" -}}
{{- range $i := until (int $set.spec.replicas) -}}
{{- $steps = printf "%s%s patch pvc data-%s-%d -p '%s' &&" $steps $kubectl $name $i $patch -}}
{{- end -}}
{{- $steps = printf "%s%s delete statefulset %s --cascade=orphan" $steps $kubectl $name -}}
{{- $why := printf "storage.size is %s, and Helm cannot change it to %s by itself." $installed $size -}}
{{- fail (printf "%s To grow the volumes while the pods keep running, run these and upgrade again:%s" $why $steps) -}}
{{- end -}}
{{- end -}}
{{- end -}}

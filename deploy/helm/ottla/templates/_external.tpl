{{/* The external host of each pod, separated by spaces. Nothing if the pods use their Kubernetes node's address. */}}
{{- define "ottla.hostList" -}}
{{- $e := .Values.external -}}
{{- range $i := until (int .Values.replicas) -}}
{{- if $e.hostPattern }}{{ replace "%d" (toString $i) $e.hostPattern }} {{ end -}}
{{- if lt $i (len $e.hosts) }}{{ index $e.hosts $i }} {{ end -}}
{{- end -}}
{{- end -}}

{{/* Restarts the pods when one of external.hosts changes. If Helm can look the installed list up, adding or
removing the last hosts restarts none. */}}
{{- define "ottla.hostsChecksum" -}}
{{- $hosts := include "ottla.hostList" . -}}
{{- $members := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-members" (include "ottla.name" .)) -}}
{{- $installed := dig "data" "hosts" "" $members -}}
{{- if and $installed (or (hasPrefix $installed $hosts) (hasPrefix $hosts $installed)) -}}
{{ $members.data.hostsChecksum }}
{{- else -}}
{{ print $installed (join " " .Values.external.hosts) | sha256sum }}
{{- end -}}
{{- end -}}

{{/* Each pod looks up its external address here, because all pods share one template. */}}
{{- define "ottla.externalAddresses" -}}
{{- $e := .Values.external -}}
{{- if $e.enabled -}}
{{- range $i, $host := $e.hosts }}
host.{{ $i }}={{ $host }}
{{- end }}
{{- range $i := until (int .Values.replicas) }}
port.{{ $i }}={{ eq $e.type "NodePort" | ternary (add $e.firstNodePort $i) 9094 }}
{{- end }}
{{- end -}}
{{- end -}}

{{- define "ottla.advertised" -}}
{{- $e := .Values.external -}}
{{- $pod := printf "$(POD_NAME).%s" (include "ottla.domain" .) -}}
CLIENT://{{ $pod }}:9092,INTERNAL://{{ $pod }}:9093
{{- if $e.enabled -}}
,EXTERNAL://
{{- if $e.hosts }}${file:/etc/ottla/external.properties:host.$(POD_INDEX)}
{{- else }}{{ $e.hostPattern | default "$(HOST_IP)" | replace "%d" "$(POD_INDEX)" }}{{ end -}}
:${file:/etc/ottla/external.properties:port.$(POD_INDEX)}
{{- end -}}
{{- end -}}

{{- define "ottla.externalServiceSpec" -}}
type: {{ .type }}
{{- with .trafficPolicy }}
externalTrafficPolicy: {{ . }}
{{- end }}
{{- with .sourceRanges }}
loadBalancerSourceRanges: {{ toJson . }}
{{- end }}
{{- end -}}

{{- define "ottla.checkExternal" -}}
{{- $e := .Values.external -}}
{{- if not $e.enabled -}}
{{- if ($e.bootstrap).enabled }}{{ fail "external.bootstrap needs external.enabled" }}{{ end -}}
{{- else if not (or .Values.sasl.secret $e.allowAnonymous) -}}
{{- fail "the external listener would admit anyone: set sasl.secret, or external.allowAnonymous=true" -}}
{{- else if and $e.hosts $e.hostPattern -}}
{{- fail "set external.hosts or external.hostPattern, not both" -}}
{{- else if and $e.sourceRanges (ne $e.type "LoadBalancer") -}}
{{- fail "Kubernetes applies external.sourceRanges only with external.type=LoadBalancer" -}}
{{- else if $e.hostPattern -}}
{{- if and (eq $e.type "LoadBalancer") (not (contains "%d" $e.hostPattern)) -}}
{{- fail "external.hostPattern needs %d for the node id, because each node has its own load balancer" -}}
{{- end -}}
{{- else if and (or $e.hosts (eq $e.type "LoadBalancer")) (lt (len $e.hosts) (int .Values.replicas)) -}}
{{- fail "external.hosts needs one host for each of the replicas, unless you set external.hostPattern" -}}
{{- end -}}
{{- end -}}

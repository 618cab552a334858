{{- /* The pods of chart 0.1 read their settings from this ConfigMap. It stays as it is until they are replaced. */}}
{{- $name := include "ottla.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $rolling := ne (dig "status" "currentRevision" "" $set) (dig "status" "updateRevision" "" $set) }}
{{- if and $set (or $rolling (not (dig "spec" "template" "spec" "initContainers" list $set))) }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
data: {{- toYaml .data | nindent 2 }}
{{- end }}
{{- end }}

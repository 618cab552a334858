{{- if not .Values.clusterSecret }}
{{- $name := printf "%s-cluster" (include "ottla.name" .) }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and their nodes need the same secret again.
    helm.sh/resource-policy: keep
data:
  secret: {{ dig "data" "secret" (randAlphaNum 48 | b64enc) $existing | quote }}
{{- end }}

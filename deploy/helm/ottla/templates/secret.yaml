{{- if not .Values.clusterSecret }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "ottla.secretName" . }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and their nodes need the same secret again.
    helm.sh/resource-policy: keep
data:
  secret: {{ include "ottla.secret" . | quote }}
  id: {{ include "ottla.secretID" . | b64enc | quote }} # lets the check notice that a sync would replace the secret
{{- end }}

{{- with dig "serviceAccount" "annotations" dict .Values.AsMap }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "ottla.serviceAccount" $ }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  annotations: {{- toYaml . | nindent 4 }}
automountServiceAccountToken: false
{{- end }}

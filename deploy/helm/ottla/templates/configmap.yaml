apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.name" . }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
data:
  server.properties: |
    {{- include "ottla.properties" . | nindent 4 }}
  {{- if .Values.external.enabled }}
  external.properties: |
    {{- include "ottla.externalAddresses" . | trim | nindent 4 }}
  {{- end }}

# The pods read this at their start. It is not part of their template, so that scaling restarts none of them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.name" . }}-members
  labels: {{- include "ottla.labels" . | nindent 4 }}
data:
  addresses: {{ include "ottla.seeds" . | quote }}
  count: {{ .Values.replicas | int | quote }}
  maintenance: {{ .Values.maintenance | join " " | quote }}
  external.properties: {{ include "ottla.externalAddresses" . | trim | quote }}
  {{- if and .Values.external.enabled .Values.external.hosts }}
  hosts: {{ include "ottla.hostList" . | quote }}
  hostsChecksum: {{ include "ottla.hostsChecksum" . | quote }}
  {{- end }}

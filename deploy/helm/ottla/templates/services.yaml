{{- $name := include "ottla.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  selector: {{- include "ottla.selector" . | nindent 4 }}
  sessionAffinity: ClientIP # a console session lives on one node
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9080}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other before they can be ready
  selector: {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: internal, port: 9093}
    - {name: http, port: 9080}
{{- if .Values.external.enabled }}
{{- range $i := until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $i }}-external
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  annotations: {{- toYaml $.Values.external.annotations | nindent 4 }}
spec:
  type: {{ $.Values.external.type }}
  publishNotReadyAddresses: true # a node that is catching up may already lead partitions
  selector:
    {{- include "ottla.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $i }}
  ports:
    - name: external
      port: 9094
      {{- if eq $.Values.external.type "NodePort" }}
      nodePort: {{ add $.Values.external.firstNodePort $i }}
      {{- end }}
{{- end }}
{{- end }}

{{- $name := include "ottla.name" . }}
{{- $e := .Values.external }}
{{- if $e.enabled }}
{{- range $i := until (int .Values.replicas) }}
{{- $shared := $e.annotations | default dict | toJson | replace "%d" (toString $i) | fromJson }}
{{- $own := get ($e.brokerAnnotations | default dict) (toString $i) | default dict }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $i }}-external
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  annotations: {{- mergeOverwrite $shared $own | toYaml | nindent 4 }}
spec:
  {{- include "ottla.externalServiceSpec" $e | nindent 2 }}
  publishNotReadyAddresses: true # a node that is catching up, or waiting to stop, may lead partitions
  selector:
    {{- include "ottla.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $i }}
  ports:
    - name: external
      port: 9094
      {{- if eq $e.type "NodePort" }}
      nodePort: {{ add $e.firstNodePort $i }}
      {{- end }}
{{- end }}
{{- if ($e.bootstrap).enabled }}
{{- /* It shares the annotations, because they may be what keeps a load balancer private. */}}
{{- $shared := $e.annotations | default dict | toJson | replace "%d" "bootstrap" | fromJson }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external
  labels: {{- include "ottla.labels" . | nindent 4 }}
  annotations: {{- mergeOverwrite $shared ($e.bootstrap.annotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- include "ottla.externalServiceSpec" $e | nindent 2 }}
  selector: {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - name: external
      port: 9094
      {{- if eq $e.type "NodePort" }}
      nodePort: {{ sub $e.firstNodePort 1 }}
      {{- end }}
{{- end }}
{{- end }}

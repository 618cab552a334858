{{- $name := include "ottla.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  selector: {{- include "ottla.selector" . | nindent 4 }}
  sessionAffinity: ClientIP # a console session lives on one node
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 28800}} # for 8 hours
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9080}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other before they can be ready
  selector: {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: internal, port: 9093}
    - {name: http, port: 9080}

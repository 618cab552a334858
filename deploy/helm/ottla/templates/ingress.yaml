{{- $ingress := .Values.console.ingress }}
{{- if ($ingress).host }}
{{- $name := include "ottla.name" . }}
{{- if or (not .Values.sasl.secret) (eq .Values.console.mode "off") }}
{{- fail "console.ingress needs a console with a login: set sasl.secret, and leave console.mode on or auto" }}
{{- end }}
{{- $scheme := empty .Values.tls.secret | ternary "http" "https" }}
{{- $nginx := "nginx.ingress.kubernetes.io/" }}
{{- $defaults := dict (print $nginx "affinity") "cookie" (print $nginx "backend-protocol") (upper $scheme) }}
# A console session lives on one node, so the ingress controller has to keep each browser on one pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  labels: {{- include "ottla.labels" . | nindent 4 }}
  annotations:
    {{- $sticky := dict "traefik.ingress.kubernetes.io/service.sticky.cookie" "true" }}
    {{- mergeOverwrite $sticky ($ingress.serviceAnnotations | default dict) | toYaml | nindent 4 }}
spec:
  selector: {{- include "ottla.selector" . | nindent 4 }}
  sessionAffinity: ClientIP
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 28800}} # a session's 8 hours
  ports:
    - {name: {{ $scheme }}, appProtocol: {{ $scheme }}, port: 9080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}-console
  labels: {{- include "ottla.labels" . | nindent 4 }}
  annotations: {{- mergeOverwrite $defaults ($ingress.annotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ quote $ingress.host }}]
      {{- with $ingress.tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote $ingress.host }}
      http:
        paths:
          {{- range $path, $type := dict "/" "Exact" "/console" "Prefix" }}
          - path: {{ $path }}
            pathType: {{ $type }}
            backend: {service: {name: {{ $name }}-console, port: {number: 9080}}}
          {{- end }}
{{- end }}

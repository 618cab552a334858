{{- $policy := .Values.networkPolicy }}
{{- if ($policy).enabled }}
{{- if and (or (.Values.monitoring).enabled (.Values.console.ingress).host) (not $policy.http) }}
{{- fail "the network policy could lock out Prometheus or the ingress controller: name them in networkPolicy.http" }}
{{- end }}
{{- $clients := $policy.clients | default (list (dict "podSelector" dict)) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ottla.name" . }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "ottla.selector" . | nindent 14 }}
        - podSelector:
            matchLabels: {{- include "ottla.jobSelector" . | nindent 14 }}
    - ports: [port: 9092, port: 9080]
      from: {{ toJson $clients }}
    {{- with $policy.http }}
    - ports: [port: 9080]
      from: {{ toJson . }}
    {{- end }}
    {{- if .Values.external.enabled }}
    - ports: [port: 9094] # from anywhere: a load balancer or a node port may hide the client's address
    {{- end }}
{{- end }}

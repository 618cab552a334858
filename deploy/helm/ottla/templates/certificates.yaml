{{- range $secret, $c := include "ottla.certificates" . | fromYaml }}
{{- if $c.issuer }}
{{- if $c.nodes }}
{{- fail "cert-manager cannot know the addresses of the Kubernetes nodes: set external.hostPattern or external.hosts" }}
{{- end }}
{{- $addresses := list }}
{{- $names := list }}
{{- range $c.names }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses (trimAll "[]" .) }}
{{- else }}{{ $names = append $names . }}{{ end }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ quote $secret }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
spec:
  secretName: {{ quote $secret }}
  issuerRef: {{ toJson $c.issuer }}
  usages: [digital signature, key encipherment, server auth{{ if eq $secret $.Values.tls.secret }}, client auth{{ end }}]
  {{- with $names }}
  dnsNames: {{ toJson . }}
  {{- end }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* A YAML map from each TLS secret to its issuer, the names that its certificate needs, and whether it also needs
the addresses of the Kubernetes nodes. */}}
{{- define "ottla.certificates" -}}
{{- $tls := .Values.tls -}}
{{- $e := .Values.external -}}
{{- $pods := printf "*.%s" (include "ottla.domain" .) -}}
{{- $names := dict "internal" (list $pods) "client" (list (include "ottla.service" .) $pods) -}}
{{- if $e.enabled -}}
{{- $_ := set $names "external" (append (include "ottla.hostList" . | splitList " ") ($e.bootstrap).host | compact) -}}
{{- end -}}
{{- $all := dict -}}
{{- range $listener, $needed := $names -}}
{{- $source := get ($tls.listeners | default dict) $listener | default $tls -}}
{{- if $source.secret -}}
{{- $c := get $all $source.secret | default (dict "names" list) -}}
{{- $_ := set $c "names" (concat $c.names $needed | uniq) -}}
{{- $_ = set $c "issuer" ($c.issuer | default $source.issuer) -}}
{{- $_ = set $c "nodes" (or $c.nodes (and (eq $listener "external") (not $e.hosts) (not $e.hostPattern))) -}}
{{- $_ = set $all $source.secret $c -}}
{{- end -}}
{{- end -}}
{{- toYaml $all -}}
{{- end -}}

{{/* The check passes optional=true, so that it reports a missing secret and does not wait for it. */}}
{{- define "ottla.tlsVolumes" -}}
{{- with .tls.secret }}
# A secret without ca.crt trusts its own certificate. Otherwise the second source replaces the first.
- name: certificate
  projected:
    defaultMode: 0440
    sources:
      - secret: {name: {{ quote . }}, optional: {{ $.optional }}, items: [{key: tls.crt, path: ca.crt}]}
      - secret: {name: {{ quote . }}, optional: {{ $.optional }}}
{{- end }}
{{- range $listener, $own := .tls.listeners }}
- name: tls-{{ $listener }}
  secret: {secretName: {{ quote $own.secret }}, optional: {{ $.optional }}, defaultMode: 0440}
{{- end }}
{{- end -}}

{{- define "ottla.checkTLS" -}}
{{- $tls := .Values.tls -}}
{{- if and (or $tls.issuer $tls.listeners) (not $tls.secret) -}}
{{- fail "tls.issuer and tls.listeners need tls.secret, the secret with the certificate that nodes show each other" -}}
{{- else if and ($tls.listeners).external (not .Values.external.enabled) -}}
{{- fail "tls.listeners.external needs external.enabled" -}}
{{- end -}}
{{- end -}}

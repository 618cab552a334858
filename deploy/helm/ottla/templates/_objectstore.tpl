{{/* `helm upgrade --reuse-values` from an earlier chart has no objectStore, serviceAccount or restore at all. */}}

{{- define "ottla.restoring" -}}
{{ if dig "restore" "enabled" false .Values.AsMap }}true{{ end }}
{{- end -}}

{{/* The pods' service account, or nothing for the namespace's default. */}}
{{- define "ottla.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- if and $account.name $account.annotations -}}
{{- fail "serviceAccount.name is an existing account, which the chart cannot annotate: set name or annotations" -}}
{{- end -}}
{{- if $account.name }}{{ $account.name }}
{{- else if or $account.annotations (include "ottla.zoneLabel" .) }}{{ include "ottla.name" . }}{{ end }}
{{- end -}}

{{- define "ottla.objectStoreEnv" -}}
{{- $store := .Values.objectStore | default dict -}}
{{- range $key := list "url" "endpoint" "region" "credentials" }}
{{- with get $store $key }}
- name: OTTLA_STORAGE_{{ upper $key }}
  value: {{ quote . }}
{{- end }}
{{- end }}
{{- with $store.secret }}
- name: OTTLA_STORAGE_ACCESS_KEY
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: accessKey}}
- name: OTTLA_STORAGE_SECRET_KEY
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: secretKey}}
{{- end }}
{{- end -}}

{{- define "ottla.checkObjectStore" -}}
{{- $store := .Values.objectStore | default dict -}}
{{- $config := .Values.config | default dict -}}
{{- range $key := list "url" "endpoint" "region" "credentials" "access.key" "secret.key" -}}
{{- if hasKey $config (print "ottla.storage." $key) -}}
{{- $value := hasSuffix ".key" $key | ternary "secret" $key -}}
{{- fail (printf "set objectStore.%s instead of ottla.storage.%s in config" $value $key) -}}
{{- end -}}
{{- end -}}
{{- $static := eq ($store.credentials | default "static") "static" -}}
{{- if not (regexMatch "^(s3|az|gs)://" ($store.url | default "")) -}}
{{- if or $store.endpoint $store.region $store.credentials $store.secret -}}
{{- fail "objectStore.endpoint, region, credentials and secret need objectStore.url with s3://, az:// or gs://" -}}
{{- end -}}
{{- else if and $static (not $store.secret) -}}
{{- fail "the bucket has no credentials: set objectStore.secret, or objectStore.credentials=instance for a role" -}}
{{- else if and $store.secret (not $static) -}}
{{- fail (printf "objectStore.secret has no effect with objectStore.credentials=%s" $store.credentials) -}}
{{- end -}}
{{- end -}}

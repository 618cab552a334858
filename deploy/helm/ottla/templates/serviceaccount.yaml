{{- $account := include "ottla.serviceAccount" . }}
{{- if and $account (not (.Values.serviceAccount).name) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
  annotations: {{- (.Values.serviceAccount).annotations | default dict | toYaml | nindent 4 }}
automountServiceAccountToken: false
{{- end }}
{{- if include "ottla.zoneLabel" . }}
{{- $role := printf "%s:%s:zone" .Release.Namespace (include "ottla.name" .) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $account }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}

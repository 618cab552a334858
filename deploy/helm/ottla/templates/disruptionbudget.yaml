apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "ottla.name" . }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  # Not maxUnavailable, which would not miss the pods that `kubectl scale` has removed.
  minAvailable: {{ sub .Values.replicas 1 }}
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}

{{- if include "ottla.restoring" . }}
{{- $name := include "ottla.name" . }}
{{- if not (dig "objectStore" "url" "" .Values.AsMap) }}
{{- fail "restore.enabled needs the lost cluster's objectStore.url" }}
{{- end }}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- fail (printf "restore.enabled would stop the nodes of %s. Uninstall the release and delete its claims first." $name) }}
{{- end }}
# The StatefulSet takes this claim for pod 0, by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  labels: {{- include "ottla.selector" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.storage.className }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.storage.size | quote }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore-{{ .Release.Revision }} # a job cannot change, so each upgrade makes another
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      # Without the chart's selector, so that no service and no disruption budget counts this pod.
      labels: {{- toYaml .Values.podLabels | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- with include "ottla.serviceAccount" . }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      # The volume is created where this pod runs, so it is scheduled like a node.
      {{- include "ottla.podSpec" . | nindent 6 }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      containers:
        - name: restore
          {{- include "ottla.container" . | nindent 10 }}
          args:
            - cluster
            - restore
            - --from=$(OTTLA_STORAGE_URL)
            - --data=/var/lib/kafka/data
            {{- with .Values.restore.flags }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            - name: KAFKA_NODE_ID
              value: "0"
            - name: OTTLA_SECRET
              valueFrom:
                secretKeyRef: {name: {{ include "ottla.secretName" . | quote }}, key: secret}
            {{- include "ottla.objectStoreEnv" . | trim | nindent 12 }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}

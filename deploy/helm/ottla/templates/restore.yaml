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
      automountServiceAccountToken: false
      {{- with include "ottla.serviceAccount" . }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      enableServiceLinks: false
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 8 }}
      # The volume is created where this pod runs, so it is scheduled like a node.
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      containers:
        - name: restore
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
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
                secretKeyRef: {name: {{ .Values.clusterSecret | default (printf "%s-cluster" $name) }}, key: secret}
            {{- include "ottla.objectStoreEnv" . | trim | nindent 12 }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}

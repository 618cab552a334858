{{- $name := include "ottla.name" . -}}
{{- include "ottla.checkStorageSize" . -}}
{{- include "ottla.checkObjectStore" . -}}
{{- if not (include "ottla.restoring" .) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # no node is ready before a majority runs; updates still go one at a time
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ottla.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ include (print .Template.BasePath "/configmap.yaml") . | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      {{- with include "ottla.serviceAccount" . }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: 180
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 8 }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      topologySpreadConstraints: {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
      priorityClassName: {{ .Values.priorityClassName | quote }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "ottla.selector" . | nindent 20 }}
        {{- end }}
      containers:
        - name: ottla
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            - --config=/etc/ottla/server.properties
            - --node-id=$(POD_INDEX)
            - --join=$(MEMBERS)
            - --bootstrap-expect=$(MEMBER_COUNT)
            - --set=advertised.listeners={{ include "ottla.advertised" . }}
            {{- if .Values.sasl.secret }}{{ include "ottla.loginFlags" . | trim | nindent 12 }}{{ end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            - name: MEMBERS
              valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: addresses}}
            - name: MEMBER_COUNT
              valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: count}}
            - name: OTTLA_SECRET
              valueFrom:
                secretKeyRef: {name: {{ .Values.clusterSecret | default (printf "%s-cluster" $name) }}, key: secret}
            # With these, ottla's commands work inside the pod without flags.
            - name: OTTLA_BROKERS
              value: $(POD_NAME).{{ include "ottla.domain" . }}:9092
            {{- if .Values.tls.secret }}
            - name: OTTLA_CLIENT_TLS_CA
              value: /etc/kafka/secrets/ca.crt
            {{- end }}
            {{- if .Values.sasl.secret }}
            - name: OTTLA_CLIENT_USER
              value: {{ .Values.sasl.admin | quote }}
            - name: OTTLA_CLIENT_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ .Values.sasl.secret }}, key: password}
            # The flags refer to these. The image's entry point makes any secret safe to paste there.
            - name: CHART_NODE_PASSWORD
              value: $(OTTLA_SECRET)
            - name: CHART_ADMIN_CREDENTIAL
              value: password="$(OTTLA_CLIENT_PASSWORD)"
            {{- end }}
            {{- with include "ottla.objectStoreEnv" . }}{{ trim . | nindent 12 }}{{ end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: internal, containerPort: 9093}
            - {name: http, containerPort: 9080}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          # A restarted node is ready once its replicas are in sync, so an update or an eviction waits for that before
          # it stops the next node.
          readinessProbe:
            httpGet: {path: "/readyz?in-sync", port: http}
            periodSeconds: 3
            timeoutSeconds: 3
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: config, mountPath: /etc/ottla, readOnly: true}
            {{- if .Values.tls.secret }}
            - {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- if .Values.tls.secret }}
        - name: tls
          secret: {secretName: {{ .Values.tls.secret }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size | quote }}}
{{- end }}

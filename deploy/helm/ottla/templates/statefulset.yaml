{{- $name := include "ottla.name" . -}}
{{- include "ottla.checkStorageSize" . -}}
{{- include "ottla.checkObjectStore" . -}}
{{- include "ottla.checkExternal" . -}}
{{- include "ottla.checkTLS" . -}}
{{- if not .Values.skipChecks }}{{ include "ottla.checkKeptVolumes" . }}{{ include "ottla.checkIdentity" . }}{{ end -}}
{{- if and .Values.scaleDownTo (ne (int .Values.scaleDownTo) (int .Values.replicas)) -}}
{{- fail "scaleDownTo confirms a lower replicas, and must equal it. Set it to 0 after a scale-down." -}}
{{- end -}}
{{- $zoneLabel := include "ottla.zoneLabel" . -}}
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
  minReadySeconds: 30 # clients cache the previous pod's old address for this long
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ottla.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        kubectl.kubernetes.io/default-container: ottla
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: settings
        {{- with .Values.external }}{{ if .enabled }}
        # The pods read their external addresses at their start, so a change has to restart them.
        checksum/external: {{ .type }}-{{ .firstNodePort }}{{ if .hosts }}-{{ include "ottla.hostsChecksum" $ }}{{ end }}
        {{- end }}{{ end }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "ottla.podSpec" . | nindent 6 }}
      {{- with include "ottla.serviceAccount" . }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      # A week. A node that is told to stop keeps serving for as long as the cluster cannot do without it.
      terminationGracePeriodSeconds: 604800
      topologySpreadConstraints:
        {{- if .Values.topologySpreadConstraints }}
        {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
        {{- else }}
        - topologyKey: {{ $zoneLabel | default "topology.kubernetes.io/zone" | quote }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # a strict rule would keep the pods off nodes without the label
          labelSelector:
            matchLabels: {{- include "ottla.selector" . | nindent 14 }}
        {{- end }}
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
      initContainers:
        - name: prepare
          {{- include "ottla.container" . | nindent 10 }}
          command: [sh, -ec, {{ .Files.Get "files/prepare.sh" | include "ottla.verbatim" }}]
          env:
            - name: CHART_PROPERTIES
              value: {{ include "ottla.properties" . | include "ottla.verbatim" }}
            - {name: CHART_ZONE_LABEL, value: {{ quote $zoneLabel }}}
            - name: CHART_KUBERNETES_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            # The node's variables and volumes serve the commands that an operator runs here during maintenance.
            {{- include "ottla.nodeEnv" . | nindent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: members, mountPath: /etc/ottla-members, readOnly: true}
            {{- if $zoneLabel }}
            - {name: kubernetes-api, mountPath: /etc/ottla-kubernetes, readOnly: true}
            {{- end }}
            {{- include "ottla.volumeMounts" . | nindent 12 }}
      containers:
        - name: ottla
          {{- include "ottla.container" . | nindent 10 }}
          args: {{- include "ottla.serveArgs" . | nindent 12 }}
          env:
            - {name: CHART_STOP_WHEN_SAFE, value: "true"} # the entry point adds --stop-when-safe
            {{- include "ottla.nodeEnv" . | nindent 12 }}
          # The services drop the pod first, and a node that has only just started gets ready for the signal.
          lifecycle: {preStop: {exec: {command: [sleep, "2"]}}}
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
            terminationGracePeriodSeconds: 30
          # A restarted node is ready once its replicas are in sync, so an update or an eviction waits for that before
          # it stops the next node.
          readinessProbe:
            httpGet: {path: "/readyz?in-sync", port: http}
            periodSeconds: 3
            timeoutSeconds: 3
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts: {{- include "ottla.volumeMounts" . | nindent 12 }}
      volumes:
        - {name: settings, emptyDir: {}}
        - {name: members, configMap: {name: {{ $name }}-members}}
        {{- if $zoneLabel }}
        - name: kubernetes-api
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
        {{- include "ottla.tlsVolumes" (dict "tls" .Values.tls "optional" false) | indent 8 }}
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

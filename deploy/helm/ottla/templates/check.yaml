{{- if not .Values.skipChecks }}
{{- $name := include "ottla.name" . }}
{{- $secret := include "ottla.secretName" . }}
{{- $passwords := and .Values.provision (.Values.provisionJob).secret | default "" }}
{{- /* cert-manager may issue a listener's certificate only after this job, so the job leaves those out. */}}
{{- $values := deepCopy .Values.AsMap }}
{{- range $listener, $own := $values.tls.listeners }}
{{- if $own.issuer }}{{ $_ := unset $values.tls.listeners $listener }}{{ end }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-check
  labels: {{- include "ottla.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback # Argo CD runs it before each sync
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  {{- if not .Values.scaleDownTo }}
  activeDeadlineSeconds: 600 # Argo CD starts no other sync while a hook runs
  {{- end }}
  template:
    {{- include "ottla.hookPod" . | nindent 4 }}
      containers:
        - name: check
          {{- include "ottla.container" . | nindent 10 }}
          command:
            - sh
            - -ec
            - {{ include "ottla.verbatim" (print (.Files.Get "files/nodes.sh") (.Files.Get "files/check.sh")) }}
            - check
          args: {{- include "ottla.serveArgs" . | nindent 12 }}
          env:
            {{- include "ottla.hookEnv" . | nindent 12 }}
            - name: CHART_PROPERTIES
              value: {{ include "ottla.properties" (dict "Values" $values "Release" .Release) | include "ottla.verbatim" }}
            - {name: CHART_EXTERNAL_ADDRESSES, value: {{ include "ottla.externalAddresses" . | quote }}}
            - {name: CHART_PROVISION_SECRET, value: {{ quote $passwords }}}
            {{- if lt (include "ottla.provision" . | len) 100000 }}{{/* Linux limits a variable to 128 KiB. */}}
            - {name: CHART_PROVISION, value: {{ include "ottla.provision" . | include "ottla.verbatim" }}}
            {{- end }}
            - {name: CHART_RESTORING, value: {{ include "ottla.restoring" . | quote }}}
            - {name: CHART_SERVICE, value: {{ include "ottla.service" . }}}
            - {name: CHART_SECRET_NAME, value: {{ quote $secret }}}
            - {name: CHART_TLS_SECRET, value: "{{ .Values.tls.secret }}"}
            - name: CHART_TLS_LISTENERS
              value: "{{ range $listener, $_ := $values.tls.listeners }}{{ $listener }} {{ end }}"
            - {name: CHART_STORE_SECRET, value: "{{ (.Values.objectStore).secret }}"}
            - name: CHART_INSTALLED_REPLICAS
              valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: count, optional: true}}
            {{- if not (or .Values.clusterSecret (lookup "v1" "Secret" .Release.Namespace $secret)) }}
            - {name: CHART_GENERATED_SECRET_ID, value: {{ include "ottla.secretID" . | quote }}}
            - name: CHART_INSTALLED_SECRET_ID
              valueFrom: {secretKeyRef: {name: {{ $secret }}, key: id, optional: true}}
            {{- end }}
            {{- include "ottla.sharedEnv" . | replace "{secretKeyRef: {" "{secretKeyRef: {optional: true, " | nindent 12 }}
            - {name: CHART_ADVERTISED, value: {{ include "ottla.advertised" . | quote }}}
          {{- with $passwords }}
          envFrom: [secretRef: {name: {{ quote . }}, optional: true}]
          {{- end }}
          resources: {{- include "ottla.hookResources" . | nindent 12 }}
          volumeMounts:
            {{- if $passwords }}
            - {name: passwords, mountPath: /etc/ottla-provision, readOnly: true}
            {{- end }}
            {{- include "ottla.volumeMounts" . | nindent 12 }}
      volumes:
        {{- with $passwords }}
        - {name: passwords, secret: {secretName: {{ quote . }}, optional: true}}
        {{- end }}
        - {name: data, emptyDir: {}}
        - {name: settings, emptyDir: {}}
        {{- include "ottla.tlsVolumes" (dict "tls" .Values.tls "optional" true) | indent 8 }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}

{{- $name := include "ottla.name" . }}
{{- $job := .Values.provisionJob | default dict }}
{{- with .Values.provision }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-provision
  labels: {{- include "ottla.labels" $ | nindent 4 }}
data:
  provision.yaml: {{ include "ottla.provision" $ | quote }}
{{- end }}
{{- $stopped := or .Values.maintenance (include "ottla.restoring" .) }}
{{- if and (or .Values.provision .Values.scaleDownTo) (not $stopped) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-finish
  labels: {{- include "ottla.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation # its log says what has changed
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 1 # without --wait, the pods may be restarting meanwhile
  activeDeadlineSeconds: 3600 # Argo CD starts no other sync while a hook runs
  ttlSecondsAfterFinished: 86400
  template:
    {{- include "ottla.hookPod" . | nindent 4 }}
      containers:
        - name: finish
          {{- include "ottla.container" . | nindent 10 }}
          command:
            - sh
            - -ec
            - {{ include "ottla.verbatim" (print (.Files.Get "files/nodes.sh") (.Files.Get "files/finish.sh")) }}
            - finish
          {{- if .Values.provision }}
          args: {{ concat (list "-f" "/etc/ottla/provision.yaml") ($job.flags | default list) | toJson }}
          {{- end }}
          env:
            {{- include "ottla.hookEnv" . | nindent 12 }}
            {{- include "ottla.sharedEnv" . | nindent 12 }}
          {{- with $job.secret }}
          envFrom: [secretRef: {name: {{ quote . }}, optional: true}] # `ottla apply` names a missing password
          {{- end }}
          resources: {{- include "ottla.hookResources" . | nindent 12 }}
          volumeMounts: {{- include "ottla.volumeMounts" . | nindent 12 }}
      volumes:
        - {name: data, emptyDir: {}}
        - name: settings
          projected:
            sources:
              - configMap: {name: {{ $name }}-provision, optional: {{ not .Values.provision }}}
              {{- with $job.secret }}
              - secret: {name: {{ quote . }}, optional: true}
              {{- end }}
        {{- include "ottla.tlsVolumes" (dict "tls" .Values.tls "optional" false) | indent 8 }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}

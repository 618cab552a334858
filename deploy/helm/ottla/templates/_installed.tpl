{{/* Checks against the installed objects. They pass if Helm cannot look those up. */}}

{{/* The bytes of a quantity. Kubernetes respells them: 1024Mi is stored as 1Gi. */}}
{{- define "ottla.bytes" -}}
{{- $units := dict "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "m" 1e-3 -}}
{{- $units = merge $units (dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50) -}}
{{- $unit := regexFind "[A-Za-z]*$" . -}}
{{- mulf (trimSuffix $unit .) (get $units $unit | default 1) | ceil | int64 -}}
{{- end -}}

{{/* Kubernetes refuses to change a StatefulSet's claim template, and would not resize the existing claims anyway. */}}
{{- define "ottla.checkStorageSize" -}}
{{- $name := include "ottla.name" . -}}
{{- $size := .Values.storage.size -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- range dig "spec" "volumeClaimTemplates" list $set -}}
{{- $installed := toString .spec.resources.requests.storage -}}
{{- $growth := sub (include "ottla.bytes" $size) (include "ottla.bytes" $installed) -}}
{{- if lt $growth 0 -}}
{{- fail (printf "storage.size is %s, and Kubernetes cannot shrink a volume to %s." $installed $size) -}}
{{- else if gt $growth 0 -}}
{{- $kubectl := printf "\n  kubectl -n %s" $.Release.Namespace -}}
{{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $size))) | toJson -}}
{{- $steps := "" -}}
{{- range $i := until (int $set.spec.replicas) -}}
{{- $steps = printf "%s%s patch pvc data-%s-%d -p '%s' &&" $steps $kubectl $name $i $patch -}}
{{- end -}}
{{- $steps = printf "%s%s delete statefulset %s --cascade=orphan" $steps $kubectl $name -}}
{{- $why := printf "storage.size is %s, and Helm cannot change it to %s by itself." $installed $size -}}
{{- fail (printf "%s To grow the volumes while the pods keep running, run these and upgrade again:%s" $why $steps) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* An uninstall keeps the volumes, and leaves no cluster that the check job could ask. */}}
{{- define "ottla.checkKeptVolumes" -}}
{{- $claim := printf "data-%s-%d" (include "ottla.name" .) (int .Values.replicas) -}}
{{- if and .Release.IsInstall (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim) -}}
{{- $remedy := "Raise replicas, or delete the claim if its node was decommissioned." -}}
{{- fail (printf "The volume claim %s belongs to a node that replicas leaves out. %s" $claim $remedy) -}}
{{- end -}}
{{- end -}}

{{- define "ottla.checkIdentity" -}}
{{- $namespace := .Release.Namespace -}}
{{- with dig "spec" "template" "spec" dict (lookup "apps/v1" "StatefulSet" $namespace (include "ottla.name" .)) -}}
{{- $wanted := ((lookup "v1" "Secret" $namespace (include "ottla.secretName" $)).data).secret -}}
{{- range (first .containers).env -}}
{{- if and (eq .name "OTTLA_SECRET") (.valueFrom).secretKeyRef -}}
{{- $name := .valueFrom.secretKeyRef.name -}}
{{- $installed := ((lookup "v1" "Secret" $namespace $name).data).secret -}}
{{- if and $installed $wanted (ne (b64dec $installed | trim) (b64dec $wanted | trim)) -}}
{{- fail (printf "The nodes share the secret in %s, and a pod with another could not join them." $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $chosen := or ($.Values.serviceAccount).name ($.Values.serviceAccount).annotations .serviceAccountName -}}
{{- if and (not $chosen) (include "ottla.zoneLabel" $) (eq (toString ($.Values.objectStore).credentials) "instance") -}}
{{- $why := "The pods would leave the default service account, which may have the bucket's role." -}}
{{- fail (printf "%s Set serviceAccount.name, or zoneLabel=\"\"." $why) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* Generates a key for each identity that the chart needs, and adds its hash to the access file. */}}
{{- if not .Values.access.existingSecret }}
{{- $name := include "holdfast.name" . }}
{{- $labels := include "holdfast.labels" . }}
{{- $file := .Values.access.file | default "{}" | fromJson }}
{{- if hasKey $file "Error" }}
{{- fail (print "access.file is not JSON. Pass a file with --set-file access.file=FILE: " $file.Error) }}
{{- end }}
{{- $_ := set $file "identities" ($file.identities | default dict) }}

{{- /* A cluster with replicated identities no longer reads them from the file, so a change must not seem to succeed. */}}
{{- $isRunning := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "status" "readyReplicas" 0 }}
{{- if and $isRunning (include "holdfast.hasReplicatedIdentities" .) }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (print $name "-access") | dig "data" "access.json" "" | b64dec | default "{}" | fromJson }}
{{- $_ := set $stored "identities" (omit ($stored.identities | default dict) "helm-admin" "helm-prometheus" "helm-backup") }}
{{- range $field := list "identities" "issuers" }}
{{- if and (get $file $field) (not (deepEqual (get $file $field) (get $stored $field))) }}
{{- fail (printf "the %s in access.file would have no effect, because the cluster replicates its identities. Change them with `holdfast identity`" $field) }}
{{- end }}
{{- end }}
{{- $file = merge $file (pick $stored "identities" "issuers") }}
{{- end }}

{{- /* For the same reason, such a cluster gets all keys at once, including those of features that are enabled later. */}}
{{- $replicates := include "holdfast.replicatesIdentities" . }}
{{- $needed := dict "admin" (dict "administer" true) }}
{{- if or $replicates (and .Values.monitoring.podMonitor (not .Values.monitoring.keySecret)) }}
{{- $_ := set $needed "prometheus" (dict "read" (list "*")) }}
{{- end }}
{{- if or $replicates (and .Values.backup.enabled (not .Values.backup.keySecret)) }}
{{- $_ := set $needed "backup" (dict "administer" true) }}
{{- end }}

{{- range $role, $identity := $needed }}
{{- if hasKey $file.identities (print "helm-" $role) }}
{{- fail (printf "access.file must not define helm-%s, which the chart adds" $role) }}
{{- end }}
{{- $secret := printf "%s-%s-key" $name $role }}
{{- $new := printf "hf_%s_%s" (randBytes 32 | sha256sum | trunc 12) (randBytes 32 | sha256sum) }}
{{- $key := lookup "v1" "Secret" $.Release.Namespace $secret | dig "data" "key" (b64enc $new) | b64dec }}
{{- $_ := set $identity "keys" (list (dict "id" (substr 3 15 $key) "sha256" (sha256sum $key))) }}
{{- $_ := set $file.identities (print "helm-" $role) $identity }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: { {{ $labels }} }
  annotations:
    helm.sh/resource-policy: keep
    {{- if and $replicates (eq $role "admin") }}
    holdfast/replicated-identities: 'true'
    {{- end }}
immutable: true
data:
  key: {{ b64enc $key }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-access
  labels: { {{ $labels }} }
data:
  access.json: {{ toPrettyJson $file | b64enc }}
  {{- range $fileName, $text := .Values.access.extraFiles }}
  {{ quote $fileName }}: {{ b64enc $text | quote }}
  {{- end }}
{{- end }}

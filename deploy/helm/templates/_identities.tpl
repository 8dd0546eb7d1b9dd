{{/*
Whether the cluster replicates its identities. The secret with the administrator's key records that, because it outlives
an uninstallation, as the volumes do. An installation with `access.existingSecret` has no such secret, so its pods tell.
*/}}

{{- define "holdfast.hasRecordedReplication" -}}
{{- lookup "v1" "Secret" .Release.Namespace (print (include "holdfast.name" .) "-admin-key") | dig "metadata" "annotations" "holdfast/replicated-identities" "" }}
{{- end }}

{{- define "holdfast.hasReplicatedIdentities" -}}
{{- $name := include "holdfast.name" . }}
{{- $hasFlag := false }}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "template" "spec" "containers" list }}
{{- range .env }}
{{- if and (eq .name "HOLDFAST_REPLICATE_IDENTITIES") (eq (toString .value) "true") }}{{ $hasFlag = true }}{{ end }}
{{- end }}
{{- end }}
{{- $isFromEnv := hasKey (.Values.env | default dict) "HOLDFAST_REPLICATE_IDENTITIES" }}
{{- if or (include "holdfast.hasRecordedReplication" .) (and $hasFlag (not $isFromEnv)) }}true{{ end }}
{{- end }}

{{/* The name of the secret with the access file that the installed pods use. */}}
{{- define "holdfast.mountedAccessSecret" -}}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.name" .) | dig "spec" "template" "spec" "volumes" list }}
{{- if eq .name "access" }}{{ dig "secret" "secretName" "" . }}{{ end }}
{{- end }}
{{- end }}

{{/* An earlier installation, or one whose values provide the access file, has to opt in. */}}
{{- define "holdfast.replicatesIdentities" -}}
{{- $access := .Values.access }}
{{- $isNew := not (lookup "v1" "Secret" .Release.Namespace (print (include "holdfast.name" .) "-admin-key")) }}
{{- $isDefault := and $isNew (not (or $access.file $access.existingSecret (kindIs "bool" $access.replicated))) }}
{{- if or $access.replicated $isDefault (include "holdfast.hasReplicatedIdentities" .) }}true{{ end }}
{{- end }}

{{/* The settings that the nodes and the backup job share. They satisfy the `restricted` Pod Security Standard. */}}

{{/*
Takes the root, the pods' name and their annotations. A sidecar would cut off a pod that waits for a safe stop, and keep a
backup job from finishing.
*/}}
{{- define "holdfast.podMetadata" -}}
{{- $root := first . }}
{{- $labels := dict "app.kubernetes.io/name" (index . 1) }}
{{- $annotations := last . | default dict | deepCopy }}
{{- if not (or $root.Values.allowSidecars (pick $annotations "sidecar.istio.io/inject" "linkerd.io/inject")) }}
{{- $_ := set $labels "sidecar.istio.io/inject" "false" }}
{{- $_ := set $annotations "linkerd.io/inject" "disabled" }}
{{- end -}}
labels: {{ toJson $labels }}
{{- with $annotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "holdfast.pod" -}}
automountServiceAccountToken: false
{{- /* Service links would add environment variables that begin with HOLDFAST_. */}}
enableServiceLinks: false
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- /* OpenShift assigns the group itself, and rejects any other unless an administrator has allowed it for these pods. */}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.name" .) }}
{{- $isAllowed := and (dig "status" "replicas" 0 $installed) (dig "spec" "template" "spec" "securityContext" "fsGroup" 0 $installed) }}
{{- if or $isAllowed (not (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
{{- $_ := set $context "fsGroup" 1000 }}
{{- end }}
securityContext: {{ mergeOverwrite $context (.Values.podSecurityContext | default dict) | toJson }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "holdfast.container" -}}
image: {{ include "holdfast.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy | default "IfNotPresent" }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

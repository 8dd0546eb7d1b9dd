{{/* The names and addresses that several templates use. A release named holdfast has those of deploy/kubernetes. */}}

{{/* A pod's name is its member ID, which has at most 32 characters. A digest keeps a shortened name unique. */}}
{{- define "holdfast.name" -}}
{{- $name := .Values.fullnameOverride | default (contains "holdfast" .Release.Name | ternary .Release.Name (print .Release.Name "-holdfast")) }}
{{- le (len $name) 30 | ternary $name (printf "%s-%s" (trunc 21 $name | trimAll "-") (sha256sum $name | trunc 8)) }}
{{- end }}

{{- define "holdfast.labels" -}}
app.kubernetes.io/name: {{ include "holdfast.name" . }}
{{- end }}

{{- define "holdfast.headlessService" -}}
{{ eq (include "holdfast.name" .) "holdfast" | ternary "nodes" (print (include "holdfast.name" .) "-nodes") }}
{{- end }}

{{- define "holdfast.clusterDomain" -}}
{{ .Values.clusterDomain | default "cluster.local" }}
{{- end }}

{{- define "holdfast.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* Takes the root and a pattern. Lists the pattern for each member, with POD replaced by the pod's name. */}}
{{- define "holdfast.eachMember" -}}
{{- $root := first . }}
{{- range $n := until (int $root.Values.members) }}
{{- if $n }},{{ end }}{{ last $ | replace "POD" (print (include "holdfast.name" $root) "-" $n) }}
{{- end }}
{{- end }}

{{- define "holdfast.endpoints" -}}
{{ include "holdfast.eachMember" (list . (printf "https://POD.%s.%s.svc:7100" (include "holdfast.headlessService" .) .Release.Namespace)) }}
{{- end }}

{{/* The secret that the pods mount. Takes the root and a port, `web` or `members`. */}}
{{- define "holdfast.tlsSecret" -}}
{{- $tls := (first .).Values.tls }}
{{- if eq $tls.source "existing" }}
{{- get $tls (print (last .) "Secret") }}
{{- else if eq $tls.source "generated" }}
{{- include "holdfast.generatedSecret" (append . ($tls.generation | default 1)) }}{{ with $tls.alsoTrust }}-trusts-{{ int . }}{{ end }}
{{- else }}
{{- printf "%s-%s-%s" (include "holdfast.name" (first .)) (last .) $tls.source }}
{{- end }}
{{- end }}

{{/* Takes the root, a port and a generation. */}}
{{- define "holdfast.generatedSecret" -}}
{{ include "holdfast.name" (first .) }}-{{ index . 1 }}-generated{{ if gt (int (last .)) 1 }}-{{ int (last .) }}{{ end }}
{{- end }}

{{/* The DNS names in each port's certificate. The members' one always names five, so that the cluster can grow. */}}
{{- define "holdfast.certificateNames" -}}
{{- $name := include "holdfast.name" . -}}
members:
  {{- range until 5 }}
  - {{ $name }}-{{ . }}
  {{- end }}
web:
  {{- range list $name (print "*." (include "holdfast.headlessService" .)) }}
  - '{{ . }}.{{ $.Release.Namespace }}.svc'
  - '{{ . }}.{{ $.Release.Namespace }}.svc.{{ include "holdfast.clusterDomain" $ }}'
  {{- end }}
  {{- range prepend (.Values.tls.extraHosts | default list) "localhost" }}
  - {{ quote . }}
  {{- end }}
{{- end }}

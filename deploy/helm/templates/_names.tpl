{{/* The names and addresses that several templates use. A release named holdfast has those of deploy/kubernetes. */}}

{{- define "holdfast.name" -}}
{{ contains "holdfast" .Release.Name | ternary .Release.Name (print .Release.Name "-holdfast") }}
{{- end }}

{{- define "holdfast.labels" -}}
app.kubernetes.io/name: {{ include "holdfast.name" . }}
{{- end }}

{{- define "holdfast.headlessService" -}}
{{ eq .Release.Name "holdfast" | ternary "nodes" (print (include "holdfast.name" .) "-nodes") }}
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

{{/* Takes the root and a port, `web` or `members`. */}}
{{- define "holdfast.tlsSecret" -}}
{{- $tls := (first .).Values.tls }}
{{- eq $tls.source "existing" | ternary (get $tls (print (last .) "Secret")) (printf "%s-%s-%s" (include "holdfast.name" (first .)) (last .) $tls.source) }}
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
  - '{{ . }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}'
  {{- end }}
  {{- range prepend .Values.tls.extraHosts "localhost" }}
  - {{ quote . }}
  {{- end }}
{{- end }}

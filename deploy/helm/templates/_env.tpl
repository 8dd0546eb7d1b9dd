{{/* The environment of a node. */}}

{{/*
A variable in `env` replaces the chart's own, because Helm 4 rejects a name that appears twice. A value can refer only to
earlier variables, so those in `env` come last, except for the three that the chart's own refer to. A reference to the
replaced variable itself stands for the chart's value.
*/}}
{{- define "holdfast.env" -}}
{{- $given := dict }}
{{- range $variable, $value := .Values.env }}
{{- /* Helm reads a number in a values file as a float, which `toString` would print with an exponent. */}}
{{- $_ := set $given $variable (dict "name" $variable "value" (kindIs "string" $value | ternary $value (toJson $value))) }}
{{- end }}
{{- range include "holdfast.defaultEnv" . | fromYamlArray }}
{{- if and (hasKey $given .name) .value }}
{{- $override := get $given .name }}
{{- $_ := set $override "value" (replace (printf "$(%s)" .name) .value $override.value) }}
{{- end }}
{{- if or (not (hasKey $given .name)) (has .name (list "NAMESPACE" "DOMAIN" "HOLDFAST_ID")) }}
{{ get $given .name | default . | list | toYaml }}
{{- $_ := unset $given .name }}
{{- end }}
{{- end }}
{{- range $given }}
{{ list . | toYaml }}
{{- end }}
{{- end }}

{{- define "holdfast.defaultEnv" -}}
{{- $name := include "holdfast.name" . }}
{{- $podUrl := "https://$(HOLDFAST_ID).$(DOMAIN):7100" }}
{{- $any := .Values.ipv6 | default false | ternary "[::]" "0.0.0.0" -}}
- name: NAMESPACE
  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
- name: DOMAIN
  value: {{ include "holdfast.headlessService" . }}.$(NAMESPACE).svc
- name: HOLDFAST_ID
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: HOLDFAST_MEMBERS
  value: {{ include "holdfast.eachMember" (list . "POD=POD.$(DOMAIN):7200") }}
{{- if .Values.join }}
- name: HOLDFAST_JOIN
  value: {{ include "holdfast.eachMember" (list . "POD.$(DOMAIN):7200") }}
{{- end }}
{{- with .Values.preferredLeaders }}
- { name: HOLDFAST_PREFERRED_LEADERS, value: {{ join "," . | quote }} }
{{- end }}
{{- if .Values.restore }}
- { name: HOLDFAST_RESTORE, value: /var/lib/holdfast/restore.backup }
{{- end }}
{{- if .Values.ipv6 }}
- { name: HOLDFAST_HTTP, value: '[::]:7100' }
- { name: HOLDFAST_PEER_LISTEN, value: '[::]:7200' }
{{- end }}
{{- if .Values.redis.enabled }}
- { name: HOLDFAST_REDIS, value: '{{ $any }}:7300' }
- { name: HOLDFAST_SENTINEL, value: '{{ $any }}:7400' }
{{- end }}
- { name: HOLDFAST_SAFE_STOP, value: 'true' }
- { name: HOLDFAST_PEER_ADDRESS, value: '$(HOLDFAST_ID).$(DOMAIN):7200' }
- { name: HOLDFAST_HTTP_URL, value: '{{ $podUrl }}' }
{{- $service := printf "https://%s.$(NAMESPACE).svc" $name }}
- name: HOLDFAST_ALLOW_ORIGINS
  value: {{ concat (list (print $service ":7100") (print $service "." (include "holdfast.clusterDomain" .) ":7100")) (.Values.allowOrigins | default list) | join "," | quote }}
- { name: HOLDFAST_HTTP_CERT, value: /etc/holdfast/web/tls.crt }
- { name: HOLDFAST_HTTP_KEY, value: /etc/holdfast/web/tls.key }
- { name: HOLDFAST_PEER_CERT, value: /etc/holdfast/members/tls.crt }
- { name: HOLDFAST_PEER_KEY, value: /etc/holdfast/members/tls.key }
- { name: HOLDFAST_PEER_CA, value: /etc/holdfast/members/ca.crt }
- { name: HOLDFAST_ACCESS_FILE, value: /etc/holdfast/access/access.json }
{{- if include "holdfast.replicatesIdentities" . }}
- { name: HOLDFAST_REPLICATE_IDENTITIES, value: 'true' }
{{- end }}
- { name: HOLDFAST_ENDPOINTS, value: '{{ hasKey (.Values.env | default dict) "HOLDFAST_HTTP_URL" | ternary $podUrl "$(HOLDFAST_HTTP_URL)" }}' }
- { name: HOLDFAST_CA_FILE, value: /etc/holdfast/web/ca.crt }
{{- end }}

{{- $name := include "holdfast.name" . }}
{{- $labels := include "holdfast.labels" . | fromYaml }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{ merge dict $labels (.Values.monitoring.labels | default dict) | toJson }}
spec:
  selector:
    matchLabels: {{ toJson $labels }}
  podMetricsEndpoints:
    - port: https
      scheme: https
      tlsConfig:
        {{- /* Prometheus connects to a pod's IP address, which is not in the certificate. */}}
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        ca:
          secret: { name: {{ include "holdfast.tlsSecret" (list . "web") | quote }}, key: ca.crt }
      authorization:
        credentials: { name: {{ .Values.monitoring.keySecret | default (print $name "-prometheus-key") | quote }}, key: key }
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $name }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ merge dict $labels (.Values.monitoring.labels | default dict) | toJson }}
spec:
  {{- /* Each release has its own rules, which select only its series. A scrape that the user configures may set no namespace. */}}
  {{- $namespace := printf (ternary `namespace="%s"` `namespace=~"%s|"` (.Values.monitoring.podMonitor | default false)) .Release.Namespace }}
  {{- $selector := printf `${1}{job=%q, %s}` $name $namespace }}
  {{- $rules := regexReplaceAll `\b(up)\{[^}]*\}` (.Files.Get "alerts.yml") $selector }}
  {{- /* A metric that has matchers of its own gets two pairs of braces, which are then joined. */}}
  {{- regexReplaceAll `\b(holdfast_\w+)` $rules $selector | replace `"}{` `", ` | nindent 2 }}
{{- end }}

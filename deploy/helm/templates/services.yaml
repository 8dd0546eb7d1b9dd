{{- $labels := include "holdfast.labels" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.headlessService" . }}
  labels: { {{ $labels }} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { {{ $labels }} }
  ports:
    - { name: https, port: 7100, targetPort: https }
    - { name: members, port: 7200, targetPort: members }
    {{- if .Values.redis.enabled }}
    - { name: redis, port: 7300, targetPort: redis }
    - { name: sentinel, port: 7400, targetPort: sentinel }
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}
  labels: { {{ $labels }} }
spec:
  selector: { {{ $labels }} }
  {{- if .Values.redis.enabled }}
  sessionAffinity: ClientIP
  {{- end }}
  ports:
    - { name: https, port: 7100, targetPort: https }
    {{- if .Values.redis.enabled }}
    - { name: redis, port: 7300, targetPort: redis }
    - { name: sentinel, port: 7400, targetPort: sentinel }
    {{- end }}

{{- if .Values.backup.enabled }}
{{- $name := include "holdfast.name" . -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: { {{ include "holdfast.labels" . }} }
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      {{- /* A job that cannot start would otherwise block all later backups without failing. */}}
      activeDeadlineSeconds: 1800
      template:
        metadata:
          {{- /* The services and the disruption budget must not select these pods. */}}
          {{- include "holdfast.podMetadata" (list . (print $name "-backup") .Values.backup.podAnnotations) | nindent 10 }}
        spec:
          {{- include "holdfast.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "holdfast.container" . | nindent 14 }}
              command:
                - tini
                - --
                - sh
                - -ec
                {{- /* After the clock was set back, backups with a later date would otherwise displace the new one. */}}
                - |
                  holdfast backup /backups
                  latest=$(date -u +/backups/holdfast-%Y%m%dT%H%M%SZ.backup)
                  for file in /backups/holdfast-*.backup; do
                    [ "$file" \> "$latest" ] || echo "$file"
                  done | head -n -{{ int .Values.backup.keep }} | xargs -r rm -v
              env:
                - { name: HOLDFAST_ENDPOINTS, value: {{ include "holdfast.endpoints" . | quote }} }
                - { name: HOLDFAST_CA_FILE, value: /etc/holdfast/web/ca.crt }
                - { name: HOLDFAST_KEY_FILE, value: /etc/holdfast/key/key }
              resources:
                requests: { cpu: 100m, memory: 256Mi }
                limits: { memory: 256Mi }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: web, mountPath: /etc/holdfast/web, readOnly: true }
                - { name: key, mountPath: /etc/holdfast/key, readOnly: true }
          volumes:
            - { name: backups, persistentVolumeClaim: { claimName: {{ quote .Values.backup.claim }} } }
            - name: web
              secret:
                secretName: {{ include "holdfast.tlsSecret" (list . "web") | quote }}
                items: [{ key: ca.crt, path: ca.crt }]
            - { name: key, secret: { secretName: {{ .Values.backup.keySecret | default (print $name "-backup-key") | quote }} } }
{{- end }}

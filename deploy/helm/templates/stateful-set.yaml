{{- /* deploy/kubernetes/stateful-set.yaml has the same settings, and gives the reasons for them. */}}
{{- $name := include "holdfast.name" . }}
{{- $labels := include "holdfast.labels" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: { {{ $labels }} }
spec:
  replicas: {{ .Values.members }}
  serviceName: {{ include "holdfast.headlessService" . }}
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  selector:
    matchLabels: { {{ $labels }} }
  template:
    metadata:
      {{- include "holdfast.podMetadata" (list . $name .Values.podAnnotations) | nindent 6 }}
    spec:
      {{- include "holdfast.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 86400 | int }}
      {{- if .Values.separateMachines }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { {{ $labels }} }
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { {{ $labels }} }
      containers:
        - name: holdfast
          {{- include "holdfast.container" . | nindent 10 }}
          env:
            {{- include "holdfast.env" . | trim | nindent 12 }}
          ports:
            - { name: https, containerPort: 7100 }
            - { name: members, containerPort: 7200 }
            {{- if .Values.redis.enabled }}
            - { name: redis, containerPort: 7300 }
            - { name: sentinel, containerPort: 7400 }
            {{- end }}
          {{- if .Values.maintenance }}
          command: [tini, --, sleep, infinity]
          {{- else }}
          startupProbe:
            httpGet: { scheme: HTTPS, port: https, path: /healthz }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { scheme: HTTPS, port: https, path: /healthz }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { scheme: HTTPS, port: https, path: /readyz }
            periodSeconds: 2
            timeoutSeconds: 2
          {{- end }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/holdfast }
            - { name: web, mountPath: /etc/holdfast/web, readOnly: true }
            - { name: members, mountPath: /etc/holdfast/members, readOnly: true }
            - { name: access, mountPath: /etc/holdfast/access, readOnly: true }
      volumes:
        {{- range list "web" "members" }}
        - { name: {{ . }}, secret: { secretName: {{ include "holdfast.tlsSecret" (list $ .) | quote }} } }
        {{- end }}
        - { name: access, secret: { secretName: {{ .Values.access.existingSecret | default (print $name "-access") | quote }} } }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }

{{- /* deploy/kubernetes/stateful-set.yaml has the same settings, and gives the reasons for them. */}}
{{- $name := include "holdfast.name" . }}
{{- $labels := include "holdfast.labels" . }}
{{- $any := .Values.ipv6 | ternary "[::]" "0.0.0.0" -}}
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
      labels: { {{ $labels }} }
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "holdfast.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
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
            {{- if .Values.restore }}
            - { name: HOLDFAST_RESTORE, value: /var/lib/holdfast/restore.backup }
            - { name: HOLDFAST_RESTORE_QUARANTINE_MS, value: auto }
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
            - { name: HOLDFAST_HTTP_URL, value: 'https://$(HOLDFAST_ID).$(DOMAIN):7100' }
            {{- $service := printf "https://%s.$(NAMESPACE).svc" $name }}
            - name: HOLDFAST_ALLOW_ORIGINS
              value: {{ concat (list (print $service ":7100") (print $service "." .Values.clusterDomain ":7100")) .Values.allowOrigins | join "," | quote }}
            - { name: HOLDFAST_HTTP_CERT, value: /etc/holdfast/web/tls.crt }
            - { name: HOLDFAST_HTTP_KEY, value: /etc/holdfast/web/tls.key }
            - { name: HOLDFAST_PEER_CERT, value: /etc/holdfast/members/tls.crt }
            - { name: HOLDFAST_PEER_KEY, value: /etc/holdfast/members/tls.key }
            - { name: HOLDFAST_PEER_CA, value: /etc/holdfast/members/ca.crt }
            - { name: HOLDFAST_ACCESS_FILE, value: /etc/holdfast/access/access.json }
            - { name: HOLDFAST_ENDPOINTS, value: $(HOLDFAST_HTTP_URL) }
            - { name: HOLDFAST_CA_FILE, value: /etc/holdfast/web/ca.crt }
            {{- range $variable, $value := .Values.env }}
            {{- /* Helm reads a number in a values file as a float, which `quote` alone would print with an exponent. */}}
            - { name: {{ quote $variable }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }} }
            {{- end }}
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

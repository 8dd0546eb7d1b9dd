{{- /* Rejects combinations of values that the schema cannot explain well. This template creates nothing. */}}
{{- $name := include "holdfast.name" . }}
{{- with .Values }}
{{- if regexMatch "[:@][^/]*$" .image.repository }}
{{- fail "image.repository must not contain a tag. Set image.tag instead" }}
{{- end }}
{{- if and .restore .join }}
{{- fail "restore bootstraps a new cluster, which join prevents. Set join=false until the restore is complete" }}
{{- end }}
{{- $pods := include "holdfast.eachMember" (list $ "POD") | splitList "," }}
{{- range .preferredLeaders }}
{{- if not (has . $pods) }}
{{- fail (printf "preferredLeaders names %q, which is not one of the pods: %s" . (join ", " $pods)) }}
{{- end }}
{{- end }}
{{- if and .tls.issuerRef (ne .tls.source "cert-manager") }}
{{- fail "tls.issuerRef needs tls.source=cert-manager" }}
{{- end }}
{{- if and .tls.alsoTrust (or (ne .tls.source "generated") (eq (int .tls.alsoTrust) (int (.tls.generation | default 1)))) }}
{{- fail "tls.alsoTrust needs tls.source=generated, and must differ from tls.generation. Set it to 0 to end a rotation" }}
{{- end }}
{{- if and .backup.enabled (not .backup.claim) }}
{{- fail "backup.enabled needs backup.claim, the name of a PersistentVolumeClaim for the backups" }}
{{- end }}
{{- if and .backup.enabled (not .backup.schedule) }}
{{- fail "backup.schedule is blank. Set it to a cron expression" }}
{{- end }}
{{- if and .backup.enabled (lt (int .backup.keep) 1) }}
{{- fail "backup.keep is blank or zero. Set it to the number of backups to keep" }}
{{- end }}
{{- if and (eq .tls.source "existing") (not (and .tls.webSecret .tls.membersSecret)) }}
{{- fail "tls.source=existing needs tls.webSecret and tls.membersSecret, the names of your secrets" }}
{{- end }}
{{- if .access.existingSecret }}
{{- if or .access.file .access.extraFiles }}
{{- fail "access.existingSecret replaces access.file and access.extraFiles. Set only one of them" }}
{{- end }}
{{- if and .backup.enabled (not .backup.keySecret) }}
{{- fail "with access.existingSecret, backups need backup.keySecret" }}
{{- end }}
{{- if and .monitoring.podMonitor (not .monitoring.keySecret) }}
{{- fail "with access.existingSecret, scraping needs monitoring.keySecret" }}
{{- end }}
{{- end }}
{{- $running := lookup "apps/v1" "StatefulSet" $.Release.Namespace $name }}
{{- if and (dig "status" "readyReplicas" 0 $running) (include "holdfast.hasReplicatedIdentities" $) }}
{{- $isRecorded := include "holdfast.hasRecordedReplication" $ }}
{{- $isMounted := and .access.existingSecret (eq .access.existingSecret (include "holdfast.mountedAccessSecret" $)) }}
{{- if eq (toString .access.replicated) "false" }}
{{- fail "access.replicated cannot be turned off, because the cluster already replicates its identities" }}
{{- end }}
{{- if and .access.existingSecret (not $isMounted) (not .access.replicated) }}
{{- fail "the identities in access.existingSecret would have no effect, because the cluster replicates its identities. Change them with `holdfast identity`. To use the secret only for an emergency key or an issuer's keys, set access.replicated=true" }}
{{- end }}
{{- $hasGeneratedKeys := or $isRecorded (eq (include "holdfast.mountedAccessSecret" $) (print $name "-access")) }}
{{- if not (or .access.existingSecret $hasGeneratedKeys) }}
{{- fail "the keys that the chart generates would have no effect, because the cluster replicates its identities. Keep access.existingSecret" }}
{{- end }}
{{- end }}
{{- if and (dig "status" "readyReplicas" 0 $running) (not (or .join .restore .maintenance)) (ne (int (dig "spec" "replicas" 0 $running)) (int .members)) }}
{{- fail "changing members of a running cluster needs join=true, and `holdfast members add` or `remove` for each member" }}
{{- end }}
{{- end }}

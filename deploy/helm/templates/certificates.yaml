{{- /* Each port has a CA of its own, because any certificate from the members' CA can act as a member. */}}
{{- $name := include "holdfast.name" . }}
{{- $labels := include "holdfast.labels" . }}
{{- range $port, $names := include "holdfast.certificateNames" . | fromYaml }}
{{- $secret := include "holdfast.tlsSecret" (list $ $port) }}

{{- if eq $.Values.tls.source "generated" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: { {{ $labels }} }
  annotations: { helm.sh/resource-policy: keep }
type: kubernetes.io/tls
{{- /* A tool that renders the chart without `lookup` then fails, instead of replacing the CA of a running cluster. */}}
immutable: true
{{- with lookup "v1" "Secret" $.Release.Namespace $secret }}
data: {{ toJson .data }}
{{- else }}
{{- $ca := genCA (print $name " " $port " CA") 3650 }}
{{- $certificate := genSignedCert (print $name " " $port) nil $names 3650 $ca }}
data:
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
{{- end }}

{{- else if eq $.Values.tls.source "cert-manager" }}
{{- $ca := printf "%s-%s-ca" $name $port }}
{{- $issuer := eq $port "web" | ternary $.Values.tls.issuerRef dict }}
{{- if not $issuer }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $ca }}-self-signed
  labels: { {{ $labels }} }
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $ca }}
  labels: { {{ $labels }} }
spec:
  isCA: true
  commonName: {{ $ca }}
  secretName: {{ $ca }}
  duration: 87600h
  {{- /* The CA keeps its key when it is renewed, so that old and new certificates trust each other. */}}
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { name: {{ $ca }}-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $ca }}
  labels: { {{ $labels }} }
spec:
  ca: { secretName: {{ $ca }} }
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $port }}
  labels: { {{ $labels }} }
spec:
  commonName: {{ $name }}-{{ $port }}
  secretName: {{ $secret }}
  dnsNames: {{ toJson $names }}
  usages: [digital signature, server auth{{ if eq $port "members" }}, client auth{{ end }}]
  {{- /* It is renewed well before the alert about expiry, which fires a month ahead. */}}
  duration: 8760h
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  issuerRef: {{ $issuer | default (dict "name" $ca) | toJson }}
{{- end }}
{{- end }}

{{- /*
Generated credentials are read back with lookup, so that an upgrade keeps them. They exist for
disabled components too, so that a rollback neither adds nor removes one. They outlive the release,
as its volumes do.
*/ -}}
{{- $namespace := .Release.Namespace }}
{{- $secrets := dict }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
  {{- $stored := (lookup "v1" "Secret" $namespace (include "leased.name" (list . "ca"))).data }}
  {{- $ca := "" }}
  {{- if $stored }}
    {{- $ca = buildCustomCert (get $stored "ca.crt") (get $stored "ca.key") }}
  {{- else }}
    {{- $ca = genCAWithKey (include "leased.name" (list . "ca")) 3650 (genPrivateKey "ecdsa") }}
  {{- end }}
  {{- $_ := set $secrets "ca" (dict "ca.crt" (b64enc $ca.Cert) "ca.key" (b64enc $ca.Key)) }}
  {{- range list "node" "agent" "gateway" }}
    {{- $secret := printf "%s-tls" . }}
    {{- $data := (lookup "v1" "Secret" $namespace (include "leased.name" (list $ $secret))).data }}
    {{- if and $data (not $stored) }}
      {{- fail (printf "the Secret %s is missing, and a new CA would not match the certificate in %s: restore it, or set tls.existingSecret" (include "leased.name" (list $ "ca")) (include "leased.name" (list $ $secret))) }}
    {{- else if not $data }}
      {{- $name := include "leased.name" (list $ .) }}
      {{- $host := printf "%s.%s.svc" $name $namespace }}
      {{- $fqdn := printf "%s.%s" $host $.Values.clusterDomain }}
      {{- $hosts := list $host $fqdn "localhost" }}
      {{- if eq . "node" }}
        {{- $hosts = concat $hosts (list (print "leased-server." $host) (print "*." $host) (print "*." $fqdn)) }}
      {{- else }}
        {{- $hosts = concat $hosts (list $name (print $name "." $namespace)) }}
      {{- end }}
      {{- $cert := genSignedCertWithKey $name nil $hosts (int $.Values.tls.validDays) $ca (genPrivateKey "ecdsa") }}
      {{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $cert.Cert) "tls.key" (b64enc $cert.Key) }}
    {{- end }}
    {{- $_ := set $secrets $secret $data }}
  {{- end }}
{{- end }}
{{- if and .Values.access.enabled (not .Values.access.existingSecret) }}
  {{- $stored := (lookup "v1" "Secret" $namespace (include "leased.tokenSecret" .)).data | default dict }}
  {{- $tokens := dict }}
  {{- range concat (list "admin" "agent" "gateway" "backup") .Values.access.tokens }}
    {{- $_ := set $tokens . (get $stored . | default (print "leased_" (randAlphaNum 43) | b64enc)) }}
  {{- end }}
  {{- $_ := set $secrets "tokens" $tokens }}
{{- end }}
{{- range $component, $data := $secrets }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "leased.metadata" (list $ $component) | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}

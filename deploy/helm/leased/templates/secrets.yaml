{{- /*
Generated credentials are hooks, and are rendered only when they change. So they are not part of a
revision: a rollback leaves them alone, and they outlive the release, as its volumes do. They exist
for disabled components too, because a rollback may enable one.
*/ -}}
{{- $namespace := .Release.Namespace }}
{{- $secrets := dict }}
{{- $missing := list }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
  {{- $missing = append $missing "tls.existingSecret" }}
  {{- $stored := (lookup "v1" "Secret" $namespace (include "leased.name" (list . "ca"))).data }}
  {{- $ca := "" }}
  {{- if $stored }}
    {{- $ca = buildCustomCert (get $stored "ca.crt") (get $stored "ca.key") }}
  {{- else }}
    {{- $ca = genCAWithKey (include "leased.name" (list . "ca")) 3650 (genPrivateKey "ecdsa") }}
    {{- $_ := set $secrets "ca" (dict "ca.crt" (b64enc $ca.Cert) "ca.key" (b64enc $ca.Key)) }}
  {{- end }}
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
      {{- $_ := set $secrets $secret (dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $cert.Cert) "tls.key" (b64enc $cert.Key)) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and .Values.access.enabled (not .Values.access.existingSecret) }}
  {{- $missing = append $missing "access.existingSecret" }}
  {{- $name := include "leased.tokenSecret" . }}
  {{- $secret := lookup "v1" "Secret" $namespace $name }}
  {{- $config := lookup "v1" "ConfigMap" $namespace (include "leased.name" (list . "access")) }}
  {{- /* Helm deletes a hook's Secret before it creates it, so an interrupted upgrade can lose it. */}}
  {{- if and $config (not $secret) }}
    {{- fail (printf "the Secret %s is missing, and new tokens would lock out all clients: restore it from the latest revision that has it in 'helm get hooks %s -n %s --revision N', or set access.existingSecret. To generate new tokens, run 'kubectl create secret generic %s -n %s'" $name .Release.Name $namespace $name $namespace) }}
  {{- end }}
  {{- $stored := $secret.data | default dict }}
  {{- $tokens := deepCopy $stored }}
  {{- $listed := concat (list "admin") (include "leased.components" . | fromJsonArray) .Values.access.tokens }}
  {{- $previous := append (dig "data" "tokens" (keys $stored | toJson) $config | fromJsonArray) "admin" }}
  {{- /*
  A token is replaced when its name is removed or added, so that a revoked one does not become valid
  again. Its key stays, because the setup Job of a rollback reads it.
  */}}
  {{- range concat (list "agent" "gateway" "backup") $listed $previous }}
    {{- if or (ne (has . $listed) (has . $previous)) (not (get $stored .)) }}
      {{- $_ := set $tokens . (print "leased_" (randAlphaNum 43) | b64enc) }}
    {{- end }}
  {{- end }}
  {{- if not (deepEqual $tokens $stored) }}
    {{- $_ := set $secrets "tokens" $tokens }}
  {{- end }}
{{- end }}
{{- if and $secrets (not (include "leased.hasAPIServer" .)) }}
  {{- fail (printf "set %s: Argo CD, 'helm template' and '--dry-run' cannot read the cluster's Secrets, so each run would generate new credentials and lock out all clients. To preview an install or upgrade, use '--dry-run=server'" (join " and " $missing)) }}
{{- end }}
{{- range $component, $data := $secrets }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- $managed := dict "labels" (dict "app.kubernetes.io/managed-by" "Helm") }}
  {{- merge $managed (include "leased.metadata" (list $ $component) | fromYaml) | toYaml | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
    # The manifest of chart 0.4.0 has these Secrets. An upgrade from it must not delete them, and a
    # downgrade must adopt them.
    helm.sh/resource-policy: keep
    meta.helm.sh/release-name: {{ quote $.Release.Name }}
    meta.helm.sh/release-namespace: {{ quote $namespace }}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}

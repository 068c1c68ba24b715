{{- /* The rules that span several values. This template renders nothing. */ -}}
{{- $components := include "leased.components" . | fromJsonArray }}
{{- with .Values }}
{{- if and .access.enabled (not .tls.enabled) }}
{{- fail "access.enabled needs tls.enabled, because clients send tokens only over TLS" }}
{{- end }}
{{- if not (or .tls.enabled .insecure) }}
{{- fail "without TLS, every pod that can connect has full access: set tls.enabled=true, or insecure=true" }}
{{- end }}
{{- if and .gateway.enabled (eq (toString .gateway.config.authentication) "none") (not .insecure) }}
{{- fail "every pod that can connect could use the gateway: remove gateway.config.authentication, or set insecure=true" }}
{{- end }}
{{- if and .tls.enabled (not .access.enabled) $components }}
{{- fail (printf "with TLS, %s.enabled needs access.enabled, because its pods authenticate with a token" (first $components)) }}
{{- end }}
{{- if and .budgets.definitions .budgets.existingConfigMap }}
{{- fail "set either budgets.definitions or budgets.existingConfigMap, not both" }}
{{- end }}
{{- if and .gateway.enabled (not .gateway.config.deployments) }}
{{- fail "gateway.enabled needs at least one entry in gateway.config.deployments" }}
{{- end }}
{{- if and .backup.restoreFile (not .backup.enabled) }}
{{- fail "backup.restoreFile needs backup.enabled" }}
{{- end }}
{{- end }}

{{- range without $components "backup" }}
{{- $tls := (get $.Values .).tls }}
{{- if and $.Values.tls.enabled $.Values.tls.existingSecret $tls.enabled (not $tls.existingSecret) }}
{{- fail (printf "with tls.existingSecret the chart has no CA: set %s.tls.existingSecret, or %s.tls.enabled=false" . .) }}
{{- end }}
{{- end }}

{{- $clients := list }}
{{- range .Values.access.clients }}
{{- if has .name (list "admin" "agent" "gateway" "backup") }}
{{- fail (printf "access.clients has %q: the names admin, agent, gateway and backup are reserved" .name) }}
{{- end }}
{{- $clients = append $clients .name }}
{{- end }}
{{- range .Values.access.tokens }}
{{- if not (has . $clients) }}
{{- fail (printf "access.tokens has %q, which is not a name in access.clients" .) }}
{{- end }}
{{- end }}

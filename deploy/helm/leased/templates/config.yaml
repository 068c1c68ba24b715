{{- $components := include "leased.components" . | fromJsonArray }}
{{- $maps := dict }}
{{- if .Values.access.enabled }}
  {{- /* The gateway may use only the budgets that its configuration names. */}}
  {{- $budgets := list "llm-pauses" }}
  {{- range concat (.Values.gateway.config.deployments | default list) (.Values.gateway.config.limits | default list) }}
    {{- $budgets = append $budgets .budget | compact }}
  {{- end }}
  {{- $gateway := dict "lease" (uniq $budgets) "change" (list "llm-pauses") "read" (list "virtual-keys") }}
  {{- range $permission, $scopes := .Values.gateway.permissions }}
    {{- $_ := set $gateway $permission (concat (get $gateway $permission | default list) $scopes | uniq) }}
  {{- end }}
  {{- $permissions := dict "agent" .Values.agent.permissions "gateway" $gateway "backup" (dict "backup" true) }}
  {{- $clients := prepend .Values.access.clients (dict "name" "admin" "operate" true) }}
  {{- range $components }}
    {{- $clients = append $clients (merge (dict "name" .) (get $permissions .)) }}
  {{- end }}
  {{- $_ := set $maps "access" (dict "access.yaml" (dict "clients" $clients | toYaml) "tokens" (concat $components .Values.access.tokens | toJson)) }}
{{- end }}
{{- with .Values.budgets.definitions }}
  {{- $_ := set $maps "budgets" (dict "budgets.yaml" (dict "budgets" . | toYaml)) }}
{{- end }}
{{- if .Values.gateway.enabled }}
  {{- $_ := set $maps "gateway" (merge (dict "gateway.yaml" (toYaml .Values.gateway.config)) .Values.gateway.files) }}
{{- end }}
{{- range $component, $data := $maps }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "leased.metadata" (list $ $component) | nindent 2 }}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}

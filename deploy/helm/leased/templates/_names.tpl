{{/*
The prefix of all object names. A Service name must start with a letter and has no dots. The prefix
is short because each node's host name has it twice, and must fit into a gossip message. A name that
had to be changed gets a hash, so that it stays unique.
*/}}
{{- define "leased.fullname" -}}
{{- $name := ternary .Release.Name (printf "%s-leased" .Release.Name) (contains "leased" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,27}$" $name) -}}
{{- $prefix := printf "leased-%s" .Release.Name | replace "." "-" | trunc 21 | trimAll "-" -}}
{{- $name = printf "%s-%s" $prefix (sha256sum .Release.Name | trunc 6) -}}
{{- end -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end -}}

{{/* The name of a component's objects, and its selector label "app". Takes (list $ COMPONENT). */}}
{{- define "leased.name" -}}
{{- include "leased.fullname" (first .) }}{{ if ne (last .) "node" }}-{{ last . }}{{ end -}}
{{- end -}}

{{/* Takes (list $ COMPONENT). There is no version label, which would restart pods needlessly. */}}
{{- define "leased.labels" -}}
app: {{ include "leased.name" . }}
app.kubernetes.io/name: leased
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- with omit ((first .).Values.commonLabels | default dict) "app" "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* Takes (list $ COMPONENT). The labels come last, so that a caller can add some. */}}
{{- define "leased.metadata" -}}
name: {{ include "leased.name" . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "leased.labels" . | nindent 2 }}
{{- end -}}

{{/* The addresses of nodes, separated by commas. Takes (list $ PORT ORDINAL...). */}}
{{- define "leased.addresses" -}}
{{- $name := include "leased.fullname" (first .) -}}
{{- $port := index . 1 -}}
{{- range $i, $ordinal := slice . 2 -}}
{{ if $i }},{{ end }}{{ $name }}-{{ $ordinal }}.{{ $name }}.$(NAMESPACE).svc:{{ $port }}
{{- end -}}
{{- end -}}

{{- define "leased.nodeSecret" -}}
{{ .Values.tls.existingSecret | default (include "leased.name" (list . "node-tls")) }}
{{- end -}}

{{- define "leased.tokenSecret" -}}
{{ .Values.access.existingSecret | default (include "leased.name" (list . "tokens")) }}
{{- end -}}

{{- define "leased.backupClaim" -}}
{{ .Values.backup.existingClaim | default (include "leased.name" (list . "backup")) }}
{{- end -}}

{{/* Empty if the release has no budgets. */}}
{{- define "leased.budgetConfigMap" -}}
{{- if .Values.budgets.definitions -}}
{{ include "leased.name" (list . "budgets") }}
{{- else -}}
{{ .Values.budgets.existingConfigMap }}
{{- end -}}
{{- end -}}

{{/* The enabled ones of the optional components, as a JSON array. */}}
{{- define "leased.components" -}}
{{- $enabled := list -}}
{{- range list "agent" "gateway" "backup" -}}
{{- if (get $.Values .).enabled }}{{ $enabled = append $enabled . }}{{ end -}}
{{- end -}}
{{- toJson $enabled -}}
{{- end -}}

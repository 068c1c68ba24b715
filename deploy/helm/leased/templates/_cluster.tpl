{{/*
Empty if lookup cannot reach an API server, as in Argo CD and "helm template". Only then is the
result of a list request empty. Helm lists Secrets itself, so the request needs no other permission.
*/}}
{{- define "leased.hasAPIServer" -}}
{{- if or (lookup "v1" "ConfigMap" .Release.Namespace (include "leased.fullname" .)) (lookup "v1" "Secret" .Release.Namespace "") }}true{{ end -}}
{{- end -}}

{{/* Empty unless the pods must leave their user and group IDs to OpenShift. */}}
{{- define "leased.adaptsToOpenShift" -}}
{{- $mode := (((.Values.global).compatibility).openshift).adaptSecurityContext | default "auto" -}}
{{- if not (has $mode (list "auto" "force" "disabled")) -}}
{{- fail (printf "global.compatibility.openshift.adaptSecurityContext is %v: it must be auto, force or disabled" $mode) -}}
{{- end -}}
{{- if or (eq $mode "force") (and (eq $mode "auto") (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}true{{ end -}}
{{- end -}}

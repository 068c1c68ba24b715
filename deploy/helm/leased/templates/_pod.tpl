{{/*
The parts that all pods share. Each template takes (list $ COMPONENT).

Nodes and the setup Job have the node certificate, which has every permission. Any other pod gets
only the CA certificate and its own token.
*/}}

{{- define "leased.podMetadata" -}}
{{- $values := get (first .).Values (last .) -}}
labels:
  {{- merge (include "leased.labels" . | fromYaml) ($values.podLabels | default dict) | toYaml | nindent 2 }}
{{- with $values.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/*
Takes $. The defaults are not in values.yaml, because Helm 4.2 discards the nulls in a parent chart's
values.yaml before it merges them. It leaves an empty map, which defaults would hide.
*/}}
{{- define "leased.podSecurityContext" -}}
{{- $values := .Values.podSecurityContext -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- $hadOnlyNulls := and (hasKey .Values "podSecurityContext") (not $values) (or (kindIs "invalid" $values) (contains "/charts/" .Template.BasePath)) -}}
{{- if not $hadOnlyNulls -}}
{{- $context = merge $context (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) -}}
{{- end -}}
{{- range $field, $value := $values -}}
{{- $_ := set $context $field $value -}}
{{- if kindIs "invalid" $value }}{{ $_ := unset $context $field }}{{ end -}}
{{- end -}}
{{- if include "leased.adaptsToOpenShift" . -}}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
{{- toYaml $context -}}
{{- end -}}

{{/* The component's affinity, if it has one. That of the nodes includes the rule of spread.hosts. */}}
{{- define "leased.affinity" -}}
{{- $ := first . -}}
{{- $affinity := (get $.Values (last .) | default $.Values.setup).affinity | default dict | deepCopy -}}
{{- if eq (last .) "node" -}}
{{- $selector := dict "matchLabels" (dict "app" (include "leased.fullname" $)) -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector -}}
{{- $field := "requiredDuringSchedulingIgnoredDuringExecution" -}}
{{- if ne $.Values.spread.hosts "required" -}}
{{- $field = "preferredDuringSchedulingIgnoredDuringExecution" -}}
{{- $term = dict "weight" 100 "podAffinityTerm" $term -}}
{{- end -}}
{{- $rules := $affinity.podAntiAffinity | default dict -}}
{{- $_ := set $affinity "podAntiAffinity" (set $rules $field (append (get $rules $field | default list) $term)) -}}
{{- end -}}
{{- with $affinity }}{{ toYaml . }}{{ end -}}
{{- end -}}

{{/* It ends with the list of volumes, so that a caller can add some. */}}
{{- define "leased.podSpec" -}}
{{- $ := first . -}}
{{- $component := last . -}}
{{- $values := get $.Values $component | default $.Values.setup -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- include "leased.podSecurityContext" $ | nindent 2 }}
{{- with include "leased.affinity" . }}
affinity:
  {{- . | nindent 2 }}
{{- end }}
{{- with $.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ if kindIs "map" . }}{{ quote .name }}{{ else }}{{ quote . }}{{ end }}
  {{- end }}
{{- end }}
{{- with pick $values "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{ toYaml . }}
{{- end }}
volumes:
  {{- $privileged := has $component (list "node" "setup") }}
  {{- if $.Values.tls.enabled }}
  - name: tls
    secret:
      secretName: {{ include "leased.nodeSecret" $ | quote }}
      defaultMode: 0440
      {{- if not $privileged }}
      items: [{key: ca.crt, path: ca.crt}]
      {{- end }}
  {{- end }}
  {{- if and $.Values.access.enabled (not $privileged) }}
  - name: token
    secret:
      secretName: {{ include "leased.tokenSecret" $ | quote }}
      defaultMode: 0440
      items: [{key: {{ eq $component "test" | ternary "admin" $component }}, path: token}]
  {{- end }}
  {{- with $values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{/*
It ends with the list of volume mounts, so that a caller can add some. The endpoints are the first
three nodes at either size: one of them is in every quorum, and scaling restarts no pod.
*/}}
{{- define "leased.container" -}}
{{- $ := first . -}}
{{- $component := last . -}}
{{- $values := get $.Values $component | default $.Values.setup -}}
{{- with $.Values.image -}}
{{- $tag := kindIs "float64" .tag | ternary (int64 .tag) .tag -}}
image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ $tag | default $.Chart.AppVersion }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources:
  {{- toYaml $values.resources | nindent 2 }}
env:
  - name: NAMESPACE
    valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
  - name: LEASED_ENDPOINTS
    value: {{ include "leased.addresses" (list $ 7101 0 1 2) }}
  {{- if $.Values.tls.enabled }}
  - {name: LEASED_TLS_DIR, value: /tls}
  {{- end }}
  {{- if and $.Values.insecure (has $component (list "node" "agent" "gateway")) }}
  - {name: LEASED_INSECURE, value: "true"}
  {{- end }}
  {{- if ne $component "agent" }}{{/* The agent sets its own limit. */}}
  - name: GOMEMLIMIT
    valueFrom: {resourceFieldRef: {resource: limits.memory}}
  {{- end }}
  {{- if eq $component "gateway" }}
  - {name: LEASED_STATE_DIR, value: /journal}
  {{- end }}
  {{- if eq $component "node" }}
  - name: POD
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: POD_IP
    valueFrom: {fieldRef: {fieldPath: status.podIP}}
  - name: REPLICAS
    valueFrom: {configMapKeyRef: {name: {{ include "leased.fullname" $ }}, key: replicas}}
  {{- end }}
  {{- with $values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumeMounts:
  {{- if $.Values.tls.enabled }}
  - {name: tls, mountPath: /tls, readOnly: true}
  {{- end }}
  {{- if and $.Values.access.enabled (not (has $component (list "node" "setup"))) }}
  - {name: token, mountPath: /token, readOnly: true}
  {{- end }}
  {{- with $values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{/* The spec of a volume claim. Takes the "storage" values. */}}
{{- define "leased.claimSpec" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end -}}

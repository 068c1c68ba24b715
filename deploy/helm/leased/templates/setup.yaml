{{- /*
The setup Job brings the cluster in line with the values. Every step is idempotent, and is a
container because the image has no shell.

It is not a hook. With --wait, Helm runs a post-install hook once all pods are ready, and agents and
gateways are not ready before they have their permissions. A Job is immutable, so its name changes
with its inputs. The hash also covers Argo CD, where the revision is always 1.
*/ -}}
{{- define "leased.setupPod" -}}
{{- $setup := list . "setup" -}}
{{- $budgets := include "leased.budgetConfigMap" . -}}
metadata:
  {{- include "leased.podMetadata" $setup | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "leased.podSpec" $setup | nindent 2 }}
    {{- if .Values.access.enabled }}
    - name: access
      configMap: {name: {{ include "leased.name" (list . "access") }}}
    - name: tokens
      secret: {secretName: {{ include "leased.tokenSecret" . | quote }}, defaultMode: 0440}
    {{- end }}
    {{- if $budgets }}
    - name: budgets
      configMap: {name: {{ quote $budgets }}}
    {{- end }}
    {{- if .Values.backup.restoreFile }}
    - name: backups
      persistentVolumeClaim: {claimName: {{ include "leased.backupClaim" . | quote }}}
    {{- end }}
  initContainers:
    {{- if eq (int .Values.replicas) 3 }}
    - name: scale-down
      args:
        - cluster
        - remove
        - --raft-address={{ include "leased.addresses" (list . 7102 4 3) }}
        - --timeout=10m
      {{- include "leased.container" $setup | nindent 6 }}
    {{- end }}
    {{- with .Values.backup.restoreFile }}
    - name: restore
      args: [cluster, restore, /backups/{{ . }}, --timeout=10m]
      {{- include "leased.container" $setup | nindent 6 }}
        - {name: backups, mountPath: /backups, readOnly: true}
    {{- end }}
    {{- if .Values.access.enabled }}
    - name: access
      args:
        - access
        - apply
        - --file=/access/access.yaml
        {{- range concat (list "admin") (include "leased.components" . | fromJsonArray) .Values.access.tokens }}
        - --client-token={{ . }}=/tokens/{{ . }}
        {{- end }}
        - --prune-tokens
        - --prune={{ .Values.access.prune }}
        - --timeout=10m
      {{- include "leased.container" $setup | nindent 6 }}
        - {name: access, mountPath: /access, readOnly: true}
        - {name: tokens, mountPath: /tokens, readOnly: true}
    {{- end }}
    {{- if $budgets }}
    - name: budgets
      args:
        - budget
        - apply
        - --file=/budgets/budgets.yaml
        - --prune={{ .Values.budgets.prune }}
        - --yes
        - --timeout=10m
      {{- include "leased.container" $setup | nindent 6 }}
        - {name: budgets, mountPath: /budgets, readOnly: true}
    {{- end }}
  containers:
    - name: members
      args: [cluster, members, --timeout=10m]
      {{- include "leased.container" $setup | nindent 6 }}
{{- end -}}

{{- $pod := include "leased.setupPod" . -}}
{{- $hash := list $pod .Values.access .Values.budgets .Values.agent .Values.gateway | toJson | sha256sum | trunc 8 -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "leased.name" (list . "setup") }}-{{ .Release.Revision }}-{{ $hash }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "leased.labels" (list . "setup") | nindent 4 }}
spec:
  backoffLimit: 6
  template:
    {{- $pod | nindent 4 }}

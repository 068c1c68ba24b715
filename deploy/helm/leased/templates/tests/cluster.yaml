{{- /* With access control, the test uses the first token. Otherwise it connects as the setup Job does. */ -}}
{{- $credentials := list . (ternary "test" "setup" .Values.access.enabled) -}}
{{- $budgets := include "leased.budgetConfigMap" . -}}
{{- $token := ternary ", --token-file=/token/token" "" .Values.access.enabled -}}
{{- $metadata := include "leased.metadata" (list . "test") | fromYaml -}}
{{- $_ := set $metadata "annotations" (dict "helm.sh/hook" "test") -}}
apiVersion: v1
kind: Pod
metadata:
  {{- merge $metadata (include "leased.podMetadata" (list . "setup") | fromYaml) | toYaml | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "leased.podSpec" $credentials | nindent 2 }}
  {{- if $budgets }}
    - name: budgets
      configMap: {name: {{ quote $budgets }}}
  initContainers:
    - name: budgets
      args: [budget, diff, --file=/budgets/budgets.yaml, --timeout=1m{{ $token }}]
      {{- include "leased.container" $credentials | nindent 6 }}
        - {name: budgets, mountPath: /budgets, readOnly: true}
  {{- end }}
  containers:
    - name: members
      args: [cluster, members, --timeout=1m{{ $token }}]
      {{- include "leased.container" $credentials | nindent 6 }}

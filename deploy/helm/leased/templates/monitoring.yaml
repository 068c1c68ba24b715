{{- /* "make manifests" copies files/ from deploy/prometheus. */ -}}
{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.podMonitor.enabled }}
{{- range $component := prepend (include "leased.components" . | fromJsonArray) "node" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- merge (include "leased.metadata" (list $ $component) | fromYaml) (pick $monitoring.podMonitor "labels") | toYaml | nindent 2 }}
spec:
  selector:
    matchLabels: {app: {{ include "leased.name" (list $ $component) }}}
  podMetricsEndpoints:
    - port: {{ eq $component "node" | ternary "http" "metrics" }}
      interval: {{ $monitoring.podMonitor.interval }}
      # The rules and the dashboard select by these labels.
      relabelings:
        - {action: replace, targetLabel: job, replacement: leased{{ if ne $component "node" }}-{{ $component }}{{ end }}}
        - {action: replace, targetLabel: cluster, replacement: {{ $.Release.Namespace }}/{{ include "leased.fullname" $ }}}
{{- end }}
{{- end }}
{{- if $monitoring.rules.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- merge (include "leased.metadata" (list . "rules") | fromYaml) (pick $monitoring.rules "labels") | toYaml | nindent 2 }}
spec:
  groups:
    {{- range $path, $_ := .Files.Glob "files/*alerts.yaml" }}
    {{- ($.Files.Get $path | fromYaml).groups | toYaml | nindent 4 }}
    {{- end }}
{{- end }}
{{- if $monitoring.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- merge (include "leased.metadata" (list . "dashboard") | fromYaml) (pick $monitoring.dashboard "labels") | toYaml | nindent 2 }}
data:
  leased.json: |
    {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}

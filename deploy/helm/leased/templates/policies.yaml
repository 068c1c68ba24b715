{{- $clientPorts := dict "node" (list 7101) "agent" (list 8080 8081) "gateway" (list 8080) }}
{{- range $component := prepend (include "leased.components" . | fromJsonArray) "node" }}
{{- $this := list $ $component }}
{{- $name := include "leased.name" $this }}
{{- if and $.Values.podDisruptionBudget.enabled (ne $component "backup") }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "leased.metadata" $this | nindent 2 }}
spec:
  maxUnavailable: 1
  {{- if ne $component "node" }}
  # A pod that cannot start must not block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels: {app: {{ $name }}}
{{- end }}
{{- if $.Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "leased.metadata" $this | nindent 2 }}
spec:
  podSelector:
    matchLabels: {app: {{ $name }}}
  policyTypes: [Ingress]
  ingress:
    {{- if eq $component "node" }}
    - ports: [{port: 7102}, {port: 7103}, {port: 7103, protocol: UDP}]
      from:
        - podSelector:
            matchLabels: {app: {{ $name }}}
    {{- end }}
    {{- with get $clientPorts $component }}
    - ports:
        {{- range . }}
        - port: {{ . }}
        {{- end }}
      {{- with $.Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: leased
              app.kubernetes.io/instance: {{ quote $.Release.Name }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    - ports:
        - port: {{ eq $component "node" | ternary 7104 9090 }}
      {{- with $.Values.networkPolicy.monitoring }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}

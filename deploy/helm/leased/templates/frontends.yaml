{{- /* The shared agent and the gateway: stateless Deployments behind a Service. */ -}}
{{- range $component := without (include "leased.components" . | fromJsonArray) "backup" }}
{{- $this := list $ $component }}
{{- $name := include "leased.name" $this }}
{{- $values := get $.Values $component }}
{{- $gateway := eq $component "gateway" }}
{{- $tls := and $.Values.tls.enabled $values.tls.enabled }}
{{- $metadata := include "leased.podMetadata" $this | fromYaml }}
{{- if $gateway }}
{{- $checksum := pick $values "config" "files" | toJson | sha256sum }}
{{- $metadata = merge $metadata (dict "annotations" (dict "checksum/config" $checksum)) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "leased.metadata" $this | nindent 2 }}
  {{- with $values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $values.service.type }}
  sessionAffinity: {{ $values.service.sessionAffinity }}
  selector: {app: {{ $name }}}
  ports:
    - {name: {{ ternary "https" "http" $tls }}, port: 8080}
    {{- if not $gateway }}
    - {name: {{ ternary "tls-grpc" "grpc" $tls }}, port: 8081}
    {{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "leased.metadata" $this | nindent 2 }}
spec:
  replicas: {{ $values.replicas }}
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{- toYaml $metadata | nindent 6 }}
    spec:
      {{- include "leased.podSpec" $this | nindent 6 }}
        {{- if $tls }}
        - name: server-tls
          secret:
            secretName: {{ $values.tls.existingSecret | default (print $name "-tls") | quote }}
            defaultMode: 0440
        {{- end }}
        {{- if $gateway }}
        {{- with $values.journalClaim }}
        - name: journal
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- else }}
        - {name: journal, emptyDir: {}}
        {{- end }}
        - {name: tmp, emptyDir: {}} # for large batch requests
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: {{ $name }}}
              {{- range $values.keySecrets }}
              - secret: {name: {{ quote . }}}
              {{- end }}
      # The stop delay, the stop timeout, and 15 s to report the last spend.
      terminationGracePeriodSeconds: {{ add $values.stopTimeoutSeconds 25 }}
        {{- end }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: {{ $name }}}
        {{- end }}
      containers:
        - name: {{ $component }}
          args:
            - {{ $component }}
            {{- if $gateway }}
            - --config=/config/gateway.yaml
            - --listen=:8080
            - --start-timeout=9m{{/* The setup Job creates the token and the budgets. */}}
            - --stop-timeout={{ int $values.stopTimeoutSeconds }}s
            {{- else }}
            - --http-listen=:8080
            - --listen=:8081
            - --log-format=json
            - --require-token={{ $.Values.access.enabled }}
            {{- end }}
            - --metrics-listen=:9090
            - --stop-delay=5s
            {{- if $.Values.access.enabled }}
            - --token-file=/token/token
            {{- end }}
            {{- if $tls }}
            - --tls-cert=/server-tls/tls.crt
            - --tls-key=/server-tls/tls.key
            {{- end }}
            {{- range $values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- include "leased.container" $this | nindent 10 }}
            {{- if $tls }}
            - {name: server-tls, mountPath: /server-tls, readOnly: true}
            {{- end }}
            {{- if $gateway }}
            - {name: config, mountPath: /config, readOnly: true}
            - {name: journal, mountPath: /journal}
            - {name: tmp, mountPath: /tmp}
            {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            {{- if not $gateway }}
            - {name: grpc, containerPort: 8081}
            {{- end }}
            - {name: metrics, containerPort: 9090}
          # A new pod must reach the cluster. After that it stays ready during an outage, so that
          # the budgets' outage policies decide.
          startupProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: {{ ternary "/livez" "/healthcheck" $gateway }}, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 5
{{- end }}

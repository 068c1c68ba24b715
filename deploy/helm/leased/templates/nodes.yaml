{{- define "leased.nodePod" -}}
{{- $node := list . "node" -}}
{{- $name := include "leased.fullname" . -}}
metadata:
  {{- include "leased.podMetadata" $node | nindent 2 }}
spec:
  {{- include "leased.podSpec" $node | nindent 2 }}
  # A graceful shutdown takes up to 15 s.
  terminationGracePeriodSeconds: 20
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
      labelSelector:
        matchLabels: {app: {{ $name }}}
  containers:
    - name: leased
      args:
        - serve
        - --data-dir=/data
        - --bootstrap-expect=$(REPLICAS)
        - --listen=:7101
        - --raft-listen=:7102
        - --gossip-listen=:7103
        - --http-listen=:7104
        - --advertise-host=$(POD).{{ $name }}.$(NAMESPACE).svc
        # Gossip resolves a name only once, when DNS may still have the previous pod's address.
        - --gossip-advertise=[$(POD_IP)]:7103
        - --join={{ include "leased.addresses" (list . 7103 0 1 2) }}
        - --log-format=json
        {{- if .Values.access.enabled }}
        - --tls-token-auth
        {{- end }}
        {{- if .Values.node.holdUpgrade }}
        - --hold-upgrade
        {{- end }}
        {{- range .Values.node.extraArgs }}
        - {{ quote . }}
        {{- end }}
      {{- include "leased.container" $node | nindent 6 }}
        - {name: data, mountPath: /data}
      ports:
        - {name: api, containerPort: 7101}
        - {name: raft, containerPort: 7102}
        - {name: gossip, containerPort: 7103}
        - {name: http, containerPort: 7104}
      # A node may take ten minutes to load its snapshot.
      startupProbe:
        httpGet: {path: /livez, port: http}
        periodSeconds: 2
        failureThreshold: 300
      livenessProbe:
        httpGet: {path: /livez, port: http}
        periodSeconds: 5
        timeoutSeconds: 5
        failureThreshold: 4
      readinessProbe:
        httpGet: {path: /readyz, port: http}
        periodSeconds: 2
        timeoutSeconds: 2
{{- end -}}

{{- $node := list . "node" -}}
{{- $name := include "leased.fullname" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "leased.metadata" $node | nindent 2 }}
data:
  # In the pod template, this number would restart the nodes during a scale-down, and lose the quorum.
  replicas: {{ quote .Values.replicas }}
  podChecksum: {{ include "leased.nodePod" . | sha256sum | quote }}
  {{- if eq (int .Values.replicas) 5 }}
  # Enables the hook of a rollback to three nodes.
  SCALE_DOWN_FLAG: --help=false
  {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "leased.metadata" $node | nindent 2 }}
spec:
  clusterIP: None
  # The nodes must discover each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app: {{ $name }}}
  ports:
    - {name: api, port: 7101}
    - {name: raft, port: 7102}
    - {name: gossip, port: 7103}
    - {name: http, port: 7104}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "leased.metadata" $node | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}
  # No node is ready before the others have started.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    {{- include "leased.nodePod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "leased.claimSpec" .Values.node.storage | nindent 8 }}

{{- /*
A rollback renders nothing, so it skips validate-scaling.yaml. Instead, this hook removes the fourth
and fifth member before a rollback to three nodes stops their pods. The leader rejects a removal
that would lose the quorum, and the rollback then fails without a change to the pods.
*/ -}}
{{- if and (eq (int .Values.replicas) 3) (include "leased.hasAPIServer" .) }}
{{- $setup := list . "setup" }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "leased.metadata" (list . "scale-down") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  template:
    metadata:
      {{- include "leased.podMetadata" $setup | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "leased.podSpec" $setup | nindent 6 }}
      containers:
        - name: scale-down
          # A rollback that keeps the size must work without a quorum. The image has no shell, so
          # --help skips the command, unless the ConfigMap of a five-node revision overrides it.
          args:
            - cluster
            - remove
            - --raft-address={{ include "leased.addresses" (list . 7102 4 3) }}
            - --timeout=1m
            - --help
            - $(SCALE_DOWN_FLAG)
          envFrom:
            - configMapRef: {name: {{ include "leased.fullname" . }}, optional: true}
          {{- include "leased.container" $setup | nindent 10 }}
{{- end }}

{{- /*
The scheduler is a Deployment rather than a CronJob. It exports the age of the newest backup, and
binds its volume at once, which "helm install --wait" waits for.
*/ -}}
{{- if .Values.backup.enabled }}
{{- $backup := list . "backup" }}
{{- if not .Values.backup.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "leased.metadata" $backup | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  {{- include "leased.claimSpec" .Values.backup.storage | nindent 2 }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "leased.metadata" $backup | nindent 2 }}
spec:
  # Only one host can mount the volume, and a restore needs it.
  replicas: {{ if .Values.backup.restoreFile }}0{{ else }}1{{ end }}
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: {{ include "leased.name" $backup }}}
  template:
    metadata:
      {{- include "leased.podMetadata" $backup | nindent 6 }}
    spec:
      {{- include "leased.podSpec" $backup | nindent 6 }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ include "leased.backupClaim" . | quote }}}
      containers:
        - name: backup
          args:
            - cluster
            - schedule-backups
            - /backups
            - --interval={{ .Values.backup.interval }}
            - --keep={{ int .Values.backup.keep }}
            - --metrics-listen=:9090
            - --log-format=json
            {{- if .Values.access.enabled }}
            - --token-file=/token/token
            {{- end }}
            {{- range .Values.backup.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- include "leased.container" $backup | nindent 10 }}
            - {name: backups, mountPath: /backups}
          ports:
            - {name: metrics, containerPort: 9090}
          startupProbe:
            httpGet: {path: /metrics, port: metrics}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /metrics, port: metrics}
            timeoutSeconds: 5
{{- end }}

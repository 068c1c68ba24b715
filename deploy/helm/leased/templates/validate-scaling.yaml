{{- /* The rules for changing "replicas" of a running cluster. This template renders nothing. */ -}}
{{- $name := include "leased.fullname" . }}
{{- $namespace := .Release.Namespace }}
{{- $previous := (lookup "v1" "ConfigMap" $namespace $name).data | default dict }}
{{- $change := sub .Values.replicas ($previous.replicas | default .Values.replicas) }}
{{- $running := lookup "apps/v1" "StatefulSet" $namespace $name | dig "spec" "replicas" 0 | int }}

{{- /* The setup Job would remove the members that "kubectl scale" has added. */}}
{{- if and (not $change) (gt $running (int .Values.replicas)) }}
  {{- fail (printf "the StatefulSet %s was scaled to %d pods, but replicas is %d: upgrade with replicas=5, or first run 'kubectl scale -n %s statefulset %s --replicas %d'" $name $running (int .Values.replicas) $namespace $name (int .Values.replicas)) }}
{{- end }}

{{- $ready := list }}
{{- if $change }}
  {{- range $ordinal := until 5 }}
    {{- range lookup "v1" "Pod" $namespace (printf "%s-%d" $name $ordinal) | dig "status" "conditions" list }}
      {{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = append $ready $ordinal }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $firstThreeReady := and (has 0 $ready) (has 1 $ready) (has 2 $ready) }}

{{- /* Two pods stop before the Job removes their members, so the quorum needs all other nodes. */}}
{{- if and (lt $change 0) (or (has 3 $ready) (has 4 $ready)) }}
  {{- $status := (lookup "apps/v1" "StatefulSet" $namespace $name).status | default dict }}
  {{- if not $firstThreeReady }}
    {{- fail (printf "scaling down would lose the quorum: pods %s-0 to %s-2 must be ready" $name $name) }}
  {{- else if ne $previous.podChecksum (include "leased.nodePod" . | sha256sum) }}
    {{- fail "scaling down would lose the quorum, because this upgrade also restarts the nodes: change replicas in a separate upgrade" }}
  {{- else if lt (int $status.updatedReplicas) (int $status.replicas) }}
    {{- fail (printf "scaling down would lose the quorum, because a rollout is in progress: wait for 'kubectl rollout status -n %s statefulset/%s'" $namespace $name) }}
  {{- end }}
{{- end }}

{{- /*
A removed node cannot rejoin with its old data. But while a node is down, a scale-down may be
unfinished, and then only these volumes can restore the quorum.
*/}}
{{- if and (gt $change 0) $firstThreeReady }}
  {{- range untilStep (max 3 $running | int) 5 1 }}
    {{- $claim := printf "data-%s-%d" $name . }}
    {{- if lookup "v1" "PersistentVolumeClaim" $namespace $claim }}
      {{- fail (printf "the volume of a removed node cannot rejoin: run 'kubectl delete pvc -n %s %s' before scaling up" $namespace $claim) }}
    {{- end }}
  {{- end }}
{{- end }}

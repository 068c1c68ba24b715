# Alerts for agents. docs/integrations/agent.md and docs/reference/metrics.md describe the conditions.
groups:
  - name: leased-agent
    rules:
      - alert: LeasedAgentConfigDrift
        # Some agents report drift during every rollout.
        expr: max by (job, source) (leased_agent_config_drift_budgets) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} budgets in the cluster differ from the {{ $labels.source }} files of {{ $labels.job }}"
          action: The agents' logs name the budgets. Update the files, finish the rollout, or send SIGHUP to write the files again.
      - alert: LeasedAgentConfigNotApplied
        expr: min by (job, source) (leased_agent_config_current) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The current {{ $labels.source }} files of {{ $labels.job }} are invalid or not in the cluster"
          action: The agents' logs give the reason.
      # The next two also apply to gateways and Go programs.
      - alert: LeasedRegionalAutonomyLow
        # A process that has just started, or whose demand has risen, needs time to get its parts.
        # An unused limiter holds nothing, so the alert needs traffic.
        expr: >-
          min_over_time(leased_client_autonomy_seconds[2m]) < 1
          and ignoring (verdict) rate(leased_client_decisions_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not serve its demand for {{ $labels.budget }} without the cluster"
          action: If 'leased top' shows fewer parts than the demand, raise regional.percent or the limit.
      - alert: LeasedRegionalDisconnected
        expr: leased_client_autonomy_seconds and leased_client_unavailable > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the cluster, and can serve {{ $labels.budget }} for {{ $value | humanizeDuration }}"
          action: Restore its link to the cluster. Do not restart the process, because a new one holds no credits.

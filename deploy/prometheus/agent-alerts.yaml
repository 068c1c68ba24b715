# Alerts for agents. docs/agent-configuration.md describes the conditions.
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

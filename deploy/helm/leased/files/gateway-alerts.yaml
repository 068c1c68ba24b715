# Alerts for LLM gateways. The gateway's spend_alert_percent sets the threshold: see
# docs/llm/teams-and-spend.md.
groups:
  - name: leased-gateway
    rules:
      - alert: LeasedSpendHigh
        # Every gateway reports the same accounts. The range bridges the restart of a gateway.
        expr: max by (cluster, budget, account, kind, per) (last_over_time(leased_gateway_spend_alert_ratio[5m]))
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.budget }} {{ $labels.account }} has spent {{ $value | humanizePercentage }} of its limit per {{ $labels.per }}"
          action: Review the spend with 'leased usage'. To allow more, use 'leased key credit' or 'leased budget set-limit'.
      - alert: LeasedSpendAlertsOmitted
        expr: max by (cluster, budget) (leased_gateway_spend_alerts_omitted) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} more accounts of {{ $labels.budget }} have reached the spend alert threshold"
          action: The gateways' logs name every account.

# Alerts for LLM gateways. The gateway's spend_alert_percent sets the threshold: see
# docs/llm/teams-and-spend.md.
groups:
  - name: leased-gateway
    rules:
      - alert: LeasedSpendHigh
        # Every gateway reports the same accounts. The range bridges the restart of a gateway.
        expr: max by (cluster, budget, kind, per) (last_over_time(leased_gateway_spend_alert_ratio[5m]))
        labels: {severity: warning}
        annotations:
          summary: "An account of {{ $labels.budget }} has spent {{ $value | humanizePercentage }} of its limit per {{ $labels.per }}"
          action: The gateways' logs name the accounts. Review their spend with 'leased usage'. To allow more, use 'leased key credit' or 'leased budget set-limit'.

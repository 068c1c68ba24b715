# yaml-language-server: $schema=../docs/budget.schema.json
#
# Example budgets: leased budget apply -f deploy/budgets.yaml
#
# Applying the file again changes only what differs. A limit keeps its recorded usage when its
# amount or period changes. Budgets that are not listed here are unchanged.
budgets:
  # One provider API key shared by many processes: a request is charged to all limits or to none.
  - name: llm
    limits:
      - {metric: requests, amount: 500, per: 1m}
      - {metric: tokens, amount: 30_000, per: 1m}
      - {metric: requests, amount: 10_000, per: 1d}
  # A per-tenant quota: each limiter passes its tenant as the key.
  - name: tenants
    keyed: true
    limits:
      - {metric: requests, amount: 100, per: 10s}

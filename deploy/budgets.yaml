# yaml-language-server: $schema=../docs/budget.schema.json
#
# Example budgets: leased budget apply -f deploy/budgets.yaml
#
# Applying again changes only what differs. A changed amount counts from the next grant and keeps
# the account; a changed metric or period is another limit, which starts empty until the leases
# of the old one are over. Budgets that are not named here stay as they are.
budgets:
  # One provider key that many processes share: an admission draws on all limits or on none.
  - name: llm
    limits:
      - {metric: requests, amount: 500, per: 1m}
      - {metric: tokens, amount: 30_000, per: 1m}
      - {metric: requests, amount: 10_000, per: 1d}
  # A quota for each tenant: limiters name theirs as the key.
  - name: tenants
    keyed: true
    limits:
      - {metric: requests, amount: 100, per: 10s}

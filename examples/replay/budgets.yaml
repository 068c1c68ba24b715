# A limit to try on access.log, which is synthetic. See docs/guides/try-a-limit.md.
budgets:
  - name: api
    keyed: true
    limits:
      - {metric: requests, amount: 30, per: 1m, kind: sliding}
    plans:
      partner: [{metric: requests, amount: 120}]
    keys:
      198.51.100.7: {plan: partner}

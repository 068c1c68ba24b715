# The budgets of the soak test's agents and gateway. Only logins and trial are exhausted.
budgets:
  - name: site
    limits: [{metric: requests, amount: 100_000, per: 1m}]
  - name: tenants
    keyed: true
    parent: site
    limits: [{metric: requests, kind: sliding, amount: 1000, per: 1m}]
    plans:
      free: []
      pro: [{metric: requests, amount: 5000}]
  - name: visitors # every request has a new key, so the history is full after the warm-up
    keyed: true
    history: {keys: 1000}
    limits: [{metric: requests, amount: 5, per: 10s}]
  - name: logins
    keyed: true
    limits: [{metric: requests, kind: bucket, amount: 5, per: 10s}]
  - name: trial
    keyed: true
    mode: shadow
    limits: [{metric: requests, amount: 5, per: 10s}]
  - name: exports
    limits: [{metric: rows, amount: 1_000_000, per: 1m}]
  - name: jobs
    limits: [{metric: jobs, kind: slots, amount: 20, per: 10s}]
  - name: provider
    limits: [{metric: tokens, kind: sliding, amount: 2_000_000, per: 1m}]
  - name: spend
    key: "{team}"
    limits: [{metric: microdollars, amount: 500_000_000, align: month}]

budgets:
  - name: tenants
    keyed: true
    limits:
      - {metric: requests, amount: 100, align: day, zone: Europe/Berlin}
    plans:
      pro: [{metric: requests, amount: 5000}]
    keys_file: tenants.csv

# A bad sample for the gates: an alert without a runbook.
groups:
  - name: bad
    rules:
      - alert: EtcdUnexplained
        labels: {severity: warning}

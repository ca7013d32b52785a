# A bad sample for the gates: an alert without a runbook.
- alert: EtcdUnexplained
  labels: {severity: warning}

# Run by `promtool test rules`: each rule fires for a1 and does not for a2.
rule_files: [alerts.yml]
evaluation_interval: 1h
tests:
  - interval: 1h
    input_series:
      - { series: 'ennead_updates_waiting{instance="a1"}', values: "3x200" }
      - { series: 'ennead_updates_waiting{instance="a2"}', values: "3x100 0 3x99" }
    alert_rule_test:
      - { alertname: UpdatesWaiting, eval_time: 6d, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="UpdatesWaiting", alertstate="firing"}
        eval_time: 7d2h
        exp_samples: [{ labels: 'ALERTS{alertname="UpdatesWaiting", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
  - interval: 1h
    input_series:
      - { series: 'ennead_job_stalled_seconds{instance="a1"}', values: "0 3420" }
      - { series: 'ennead_job_stalled_seconds{instance="a2"}', values: "0 3000" }
    promql_expr_test:
      - expr: ALERTS{alertname="JobStalled", alertstate="firing"}
        eval_time: 1h
        exp_samples: [{ labels: 'ALERTS{alertname="JobStalled", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]

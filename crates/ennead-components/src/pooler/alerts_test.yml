# Run by `promtool test rules`: a queue that stays, and one that is in a single sample.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - interval: 2m
    input_series:
      - { series: 'ennead_pooler_waiting_clients{instance="w1"}', values: "0 3x5" }
      - { series: 'ennead_pooler_waiting_clients{instance="w2"}', values: "0 3 0x4" }
    promql_expr_test:
      - expr: ALERTS{alertname="ApplicationsWaitForConnections", alertstate="firing"}
        eval_time: 8m
        exp_samples: [{ labels: 'ALERTS{alertname="ApplicationsWaitForConnections", alertstate="firing", instance="w1", severity="warning"}', value: 1 }]

# Run by `promtool test rules`: each rule fires for a1 and does not for a2.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 1m
    input_series:
      - { series: 'ennead_entry_works{instance="a1"}', values: "1 0x20" }
      - { series: 'ennead_entry_works{instance="a2"}', values: "0 0 0 0 1x20" }
      - { series: 'ennead_entry_fit{instance="a1"}', values: "1 0x20" }
      - { series: 'ennead_entry_fit{instance="a2"}', values: "0 1x20" }
      - { series: 'ennead_public_certificate_life_left{name="old.example.com", instance="a1"}', values: "0.2x20" }
      - { series: 'ennead_public_certificate_life_left{name="new.example.com", instance="a1"}', values: "0.3x20" }
    alert_rule_test:
      - { alertname: TakeoverFails, eval_time: 4m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="TakeoverFails", alertstate="firing"}
        eval_time: 10m
        exp_samples: [{ labels: 'ALERTS{alertname="TakeoverFails", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="PublicCertificateEnds", alertstate="firing"}
        eval_time: 10m
        exp_samples: [{ labels: 'ALERTS{alertname="PublicCertificateEnds", alertstate="firing", name="old.example.com", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="LoadBalancerCutOff", alertstate="firing"}
        eval_time: 10m
        exp_samples: [{ labels: 'ALERTS{alertname="LoadBalancerCutOff", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]

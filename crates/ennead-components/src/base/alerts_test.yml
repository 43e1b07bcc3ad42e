# Run by `promtool test rules`: each rule fires for a1 and does not for a2.
rule_files: [alerts.yml]
evaluation_interval: 1h
tests:
  - interval: 1h
    input_series:
      - { series: 'ennead_updates_waiting{instance="a1"}', values: "3x200" }
      # A weekly timer, whose second run is two hours late.
      - { series: 'ennead_updates_waiting{instance="a2"}', values: "3x19 0 3x169 0 3x9" }
    alert_rule_test:
      - { alertname: UpdatesWaiting, eval_time: 7d23h, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="UpdatesWaiting", alertstate="firing"}
        eval_time: 8d2h
        exp_samples: [{ labels: 'ALERTS{alertname="UpdatesWaiting", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
  - interval: 1h
    input_series:
      - { series: 'ennead_job_stalled_seconds{instance="a1"}', values: "0 3420" }
      - { series: 'ennead_job_stalled_seconds{instance="a2"}', values: "-1000 3000" }
    promql_expr_test:
      - expr: ALERTS{alertname="JobStalled", alertstate="firing"}
        eval_time: 1h
        exp_samples: [{ labels: 'ALERTS{alertname="JobStalled", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
  - name: a frozen service, and resolvers that stay silent
    interval: 1h
    input_series:
      - { series: 'ennead_service_was_frozen{instance="a1", name="kube-dns.service"}', values: "1 1" }
      - { series: 'ennead_outside_names_fail{instance="a1"}', values: "1 1" }
      - { series: 'ennead_outside_names_fail{instance="a2"}', values: "0 1" }
    promql_expr_test:
      - expr: ALERTS{alertname="ServiceFrozen", alertstate="firing"}
        eval_time: 1h
        exp_samples: [{ labels: 'ALERTS{alertname="ServiceFrozen", alertstate="firing", instance="a1", name="kube-dns.service", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="OutsideNamesFail", alertstate="firing"}
        eval_time: 1h
        exp_samples: [{ labels: 'ALERTS{alertname="OutsideNamesFail", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]

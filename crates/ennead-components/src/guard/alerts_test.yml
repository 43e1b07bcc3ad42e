# Run by `promtool test rules`: what several guards see is one alert, which names the faulty node.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'ennead_guard_bad_network{instance="g1", node="n1"}', values: "1 1" }
      - { series: 'ennead_guard_bad_network{instance="g2", node="n1"}', values: "1 1" }
      - { series: 'ennead_guard_stalled_disk{instance="g1", node="n2"}', values: "1 1" }
      - { series: 'ennead_guard_small_mtu{instance="g1", one="n1", other="n2"}', values: "1 1" }
      - { series: 'ennead_guard_small_mtu{instance="g2", one="n1", other="n3"}', values: "1 1" }
    promql_expr_test:
      - expr: ALERTS
        eval_time: 1m
        exp_samples:
          - { labels: 'ALERTS{alertname="NetworkBad", alertstate="firing", instance="n1", severity="warning"}', value: 1 }
          - { labels: 'ALERTS{alertname="DiskStalled", alertstate="firing", instance="n2", severity="critical"}', value: 1 }
          - { labels: 'ALERTS{alertname="MtuTooSmall", alertstate="firing", severity="warning"}', value: 1 }

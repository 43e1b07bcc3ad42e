# Run by `promtool test rules`: a1 and a2 fall behind together and catch up; then a1 has both kinds of missing lines.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 2m
    input_series:
      - { series: 'ennead_elasticsearch_behind_seconds{instance="a1"}', values: "4 110 230 4x5" }
      - { series: 'ennead_elasticsearch_behind_seconds{instance="a2"}', values: "4 110 230 4x5" }
      - { series: 'ennead_elasticsearch_refused{instance="a1"}', values: "0x4 1x3" }
      - { series: 'ennead_elasticsearch_skipped{instance="a1"}', values: "0x4 1x3" }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 3m, exp_samples: [] }
      - expr: ALERTS
        eval_time: 5m
        exp_samples: [{ labels: 'ALERTS{alertname="LogExportBehind", alertstate="firing", severity="warning"}', value: 1 }]
      - expr: ALERTS
        eval_time: 11m
        exp_samples:
          - { labels: 'ALERTS{alertname="LogExportRefused", alertstate="firing", severity="warning"}', value: 1 }
          - { labels: 'ALERTS{alertname="LogExportSkipped", alertstate="firing", severity="warning"}', value: 1 }

# Run by `promtool test rules`: a1 stopped sending to one of two, a2 sends; c1 has trouble of all kinds, c2 has none.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 5m
    input_series:
      - { series: 'ennead_logs_lines{node="a1", instance="c1"}', values: "90 0x20" }
      - { series: 'ennead_logs_lines{node="a1", instance="c2"}', values: "90x20" }
      - { series: 'ennead_logs_lines{node="a2", instance="c1"}', values: "90x20" }
    alert_rule_test:
      - { alertname: LogsMissing, eval_time: 14m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="LogsMissing", alertstate="firing"}
        eval_time: 16m
        exp_samples: [{ labels: 'ALERTS{alertname="LogsMissing", alertstate="firing", node="a1", instance="a1", severity="warning"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'vl_http_errors_total{path="/insert/journald/upload", instance="c1"}', values: "0+10x100" }
      - { series: 'vl_http_errors_total{path="/insert/journald/upload", instance="c2"}', values: "0x50 1x50" }
      - { series: 'vl_too_long_lines_skipped_total{instance="c1"}', values: "0x10 1x90" }
      - { series: 'vl_too_long_lines_skipped_total{instance="c2"}', values: "0x100" }
      - { series: 'vm_log_messages_total{job="ennead-logs", location="x/log_rows.go:448", instance="c2"}', values: "_x32 1x68" }
      - { series: 'vl_storage_is_read_only{instance="c1"}', values: "0x10 1x90" }
      - { series: 'vl_storage_is_read_only{instance="c2"}', values: "0x100" }
      - { series: 'vl_data_size_bytes{type="storage", instance="c1"}', values: "11x100" }
      - { series: 'vl_data_size_bytes{type="indexdb", instance="c1"}', values: "1x100" }
      - { series: 'vl_data_size_bytes{type="storage", instance="c2"}', values: "10x100" }
      - { series: 'vl_max_disk_space_usage_bytes{instance="c1"}', values: "10x100" }
      - { series: 'vl_max_disk_space_usage_bytes{instance="c2"}', values: "10x100" }
    alert_rule_test:
      - { alertname: LogsCut, eval_time: 9m, exp_alerts: [] }
      - { alertname: LogsCut, eval_time: 31m, exp_alerts: [] }
      - { alertname: LogsCut, eval_time: 53m, exp_alerts: [] }
      - { alertname: LogsStopped, eval_time: 9m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="LogsRefused", alertstate="firing"}
        eval_time: 55m
        exp_samples: [{ labels: 'ALERTS{alertname="LogsRefused", alertstate="firing", path="/insert/journald/upload", instance="c1", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="LogsCut", alertstate="firing"}
        eval_time: 13m
        exp_samples: [{ labels: 'ALERTS{alertname="LogsCut", alertstate="firing", instance="c1", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="LogsCut", alertstate="firing"}
        eval_time: 34m
        exp_samples: [{ labels: 'ALERTS{alertname="LogsCut", alertstate="firing", instance="c2", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="LogsStopped", alertstate="firing"}
        eval_time: 13m
        exp_samples: [{ labels: 'ALERTS{alertname="LogsStopped", alertstate="firing", instance="c1", severity="critical"}', value: 1 }]
      - expr: ALERTS{alertname="LogsTooLarge", alertstate="firing"}
        eval_time: 61m
        exp_samples: [{ labels: 'ALERTS{alertname="LogsTooLarge", alertstate="firing", instance="c1", severity="warning"}', value: 1 }]

# Run by `promtool test rules`: a1 keeps backups, a2 only runs pods, and d1 is no worker. All disks are 82 % full.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 1m
    input_series:
      - { series: 'node_filesystem_size_bytes{instance="a1", mountpoint="/"}', values: "100x10" }
      - { series: 'node_filesystem_size_bytes{instance="a2", mountpoint="/"}', values: "100x10" }
      - { series: 'node_filesystem_size_bytes{instance="d1", mountpoint="/"}', values: "100x10" }
      - { series: 'node_filesystem_avail_bytes{instance="a1", mountpoint="/"}', values: "18x10" }
      - { series: 'node_filesystem_avail_bytes{instance="a2", mountpoint="/"}', values: "18x10" }
      - { series: 'node_filesystem_avail_bytes{instance="d1", mountpoint="/"}', values: "18x10" }
      - { series: 'ennead_disk_reserve_bytes{instance="a1"}', values: "15x10" }
      - { series: 'ennead_disk_reserve_bytes{instance="a2"}', values: "5x10" }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: [{ labels: 'ALERTS{alertname="WorkerDiskLow", alertstate="firing", instance="a1", severity="critical"}', value: 1 }]
  - name: a short flood names its application, and ends
    interval: 1m
    input_series:
      - { series: 'ennead_app_log_lines_dropped_total{instance="w1", app="shop"}', values: "_ 9000x20" }
    alert_rule_test:
      - { alertname: AppLogFlood, eval_time: 15m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="AppLogFlood"}
        eval_time: 3m
        exp_samples: [{ labels: 'ALERTS{alertname="AppLogFlood", alertstate="firing", app="shop", severity="warning"}', value: 1 }]

# Run by `promtool test rules`: each rule fires for a1 and does not for a2.
rule_files: [alerts.yml]
evaluation_interval: 5s
tests:
  - interval: 15s
    input_series:
      - { series: 'up{job="node", instance="a1"}', values: "1 1 0x40" }
      - { series: 'up{job="node", instance="a2"}', values: "1 0 1x40" }
      - { series: 'node_systemd_unit_state{job="node", state="active", name="x.service", instance="a1"}', values: "1 1 0x40" }
      - { series: 'node_systemd_unit_state{job="node", state="active", name="x.service", instance="a2"}', values: "1 0 1x40" }
      - { series: 'node_systemd_unit_state{job="node", state="failed", name="x.service", instance="a2"}', values: "0x40" }
      - { series: 'ennead_component_healthy{component="valkey", instance="a1"}', values: "1 0x40" }
      - { series: 'ennead_component_healthy{component="valkey", instance="a2"}', values: "0x8 1x32" }
      - { series: 'node_textfile_mtime_seconds{file="/x/ennead.prom", instance="a1"}', values: "0x60" }
      - { series: 'node_textfile_mtime_seconds{file="/x/ennead.prom", instance="a2"}', values: "0+15x60" }
      - { series: 'node_filesystem_size_bytes{mountpoint="/", instance="a1"}', values: "100x40" }
      - { series: 'node_filesystem_avail_bytes{mountpoint="/", instance="a1"}', values: "9x40" }
      - { series: 'node_filesystem_size_bytes{mountpoint="/", instance="a2"}', values: "100x40" }
      - { series: 'node_filesystem_avail_bytes{mountpoint="/", instance="a2"}', values: "11x40" }
    alert_rule_test:
      # Down since 30 s; the rule waits 20 s.
      - { alertname: NodeDown, eval_time: 45s, exp_alerts: [] }
      - { alertname: ServiceDown, eval_time: 40s, exp_alerts: [] }
      - alertname: DiskFull
        eval_time: 1m
        exp_alerts:
          - exp_labels: { mountpoint: /, instance: a1, severity: critical }
            exp_annotations:
              summary: / on a1 is 91% full
              runbook: "`ennead ssh a1 -- du -xhd2 /var` shows what fills it"
    promql_expr_test:
      - expr: ALERTS{alertname="NodeDown", alertstate="firing"}
        eval_time: 50s
        exp_samples: [{ labels: 'ALERTS{alertname="NodeDown", alertstate="firing", job="node", instance="a1", severity="critical"}', value: 1 }]
      - expr: ALERTS{alertname="ServiceDown", alertstate="firing"}
        eval_time: 50s
        exp_samples: [{ labels: 'ALERTS{alertname="ServiceDown", alertstate="firing", job="x", state="active", name="x.service", instance="a1", severity="critical"}', value: 1 }]
      - expr: ALERTS{alertname="ComponentUnhealthy", alertstate="firing"}
        eval_time: 3m
        exp_samples: [{ labels: 'ALERTS{alertname="ComponentUnhealthy", alertstate="firing", component="valkey", instance="a1", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="HealthUnknown", alertstate="firing"}
        eval_time: 11m
        exp_samples: [{ labels: 'ALERTS{alertname="HealthUnknown", alertstate="firing", file="/x/ennead.prom", instance="a1", severity="warning"}', value: 1 }]
  - interval: 15s
    input_series:
      # Idle for 2 and for 6 of each 15 seconds.
      - { series: 'node_cpu_seconds_total{mode="idle", cpu="0", instance="a1"}', values: "0+2x60" }
      - { series: 'node_cpu_seconds_total{mode="idle", cpu="0", instance="a2"}', values: "0+6x60" }
      - { series: 'node_memory_MemTotal_bytes{instance="a1"}', values: "100x60" }
      - { series: 'node_memory_MemAvailable_bytes{instance="a1"}', values: "10x60" }
      - { series: 'node_memory_MemTotal_bytes{instance="a2"}', values: "100x60" }
      - { series: 'node_memory_MemAvailable_bytes{instance="a2"}', values: "20x60" }
      - { series: 'ennead_certificate_end_seconds{file="/x.pem", instance="a1"}', values: "864900x60" }
      - { series: 'ennead_certificate_end_seconds{file="/x.pem", instance="a2"}', values: "8649000x60" }
      - { series: 'ennead_change_time_seconds{command="deploy shop", who="anna@laptop", instance="a1"}', values: "30x60" }
      - { series: 'ennead_change_time_seconds{command="deploy shop", who="anna@laptop", instance="a2"}', values: "30x60" }
    alert_rule_test:
      - { alertname: CpuBusy, eval_time: 4m, exp_alerts: [] }
      - { alertname: PlatformChanged, eval_time: 3m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="CpuBusy", alertstate="firing"}
        eval_time: 15m
        exp_samples: [{ labels: 'ALERTS{alertname="CpuBusy", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="MemoryFull", alertstate="firing"}
        eval_time: 6m
        exp_samples: [{ labels: 'ALERTS{alertname="MemoryFull", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="CertificateEnds", alertstate="firing"}
        eval_time: 15m
        exp_samples: [{ labels: 'ALERTS{alertname="CertificateEnds", alertstate="firing", file="/x.pem", instance="a1", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="PlatformChanged", alertstate="firing"}
        eval_time: 1m
        exp_samples: [{ labels: 'ALERTS{alertname="PlatformChanged", alertstate="firing", command="deploy shop", who="anna@laptop", severity="info"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'node_systemd_service_restart_total{name="x.service", instance="a1"}', values: "0+1x20" }
      - { series: 'node_systemd_service_restart_total{name="x.service", instance="a2"}', values: "0 1x20" }
    promql_expr_test:
      - expr: ALERTS{alertname="ServiceRestarts", alertstate="firing"}
        eval_time: 15m
        exp_samples: [{ labels: 'ALERTS{alertname="ServiceRestarts", alertstate="firing", name="x.service", instance="a1", severity="warning"}', value: 1 }]
  - interval: 2m
    input_series:
      - { series: 'ennead_component_healthy{instance="n1", component="etcd"}', values: "1 0 1 0 1 0 1" }
      - { series: 'ennead_component_healthy{instance="n2", component="etcd"}', values: "1 0 1x5" }
    promql_expr_test:
      - expr: ALERTS{alertname="ComponentFlaps"}
        eval_time: 12m
        exp_samples: [{ labels: 'ALERTS{alertname="ComponentFlaps", alertstate="firing", component="etcd", instance="n1", severity="warning"}', value: 1 }]
  - interval: 2m
    input_series:
      - { series: 'ennead_component_unknown{instance="n1", component="backup"}', values: "0 1x5" }
      - { series: 'ennead_component_unknown{instance="n2", component="backup"}', values: "0 0 0 1 0" }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 7m
        exp_samples: [{ labels: 'ALERTS{alertname="ComponentUnknown", alertstate="firing", component="backup", instance="n1", severity="warning"}', value: 1 }]
  - name: one clock is off, and all differ from that of Prometheus
    interval: 15s
    input_series:
      - { series: 'node_time_seconds{instance="a1"}', values: "130+15x30" }
      - { series: 'node_time_seconds{instance="a2"}', values: "100+15x30" }
      - { series: 'node_time_seconds{instance="a3"}', values: "101+15x30" }
    promql_expr_test:
      - expr: ALERTS{alertname="ClockOff", alertstate="firing"}
        eval_time: 6m
        exp_samples: [{ labels: 'ALERTS{alertname="ClockOff", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
  - name: a disk that is full after six hours is reported more than three hours before, and one large file is not
    interval: 1m
    input_series:
      - { series: 'node_filesystem_avail_bytes{mountpoint="/", instance="a1"}', values: "3600-10x170" }
      - { series: 'node_filesystem_avail_bytes{mountpoint="/", instance="a2"}', values: "3600x130 1000x40" }
    promql_expr_test:
      - expr: ALERTS{alertname="DiskFullSoon", alertstate="firing"}
        eval_time: 170m
        exp_samples: [{ labels: 'ALERTS{alertname="DiskFullSoon", alertstate="firing", instance="a1", mountpoint="/", severity="warning"}', value: 1 }]
  - name: a disk that hovers around its limit is one alert, which ends when there is room
    interval: 1m
    input_series:
      - { series: 'node_filesystem_size_bytes{mountpoint="/", instance="a1"}', values: "100x20" }
      - { series: 'node_filesystem_avail_bytes{mountpoint="/", instance="a1"}', values: "9x2 11x10 20x8" }
    promql_expr_test:
      - expr: ALERTS{alertname="DiskFull", alertstate="firing"}
        eval_time: 12m
        exp_samples: [{ labels: 'ALERTS{alertname="DiskFull", alertstate="firing", instance="a1", mountpoint="/", severity="critical"}', value: 1 }]
      - { expr: 'ALERTS{alertname="DiskFull", alertstate="firing"}', eval_time: 17m, exp_samples: [] }
  - name: a node stays out of use; another is put back while Prometheus restarts
    interval: 15s
    input_series:
      - { series: 'ennead_out_of_use{operation="update", instance="a1"}', values: "1x20" }
      - { series: 'ennead_out_of_use{operation="resize", instance="a2"}', values: "1x4" }
    promql_expr_test:
      - expr: ALERTS{alertname="OperationStopped", alertstate="firing"}
        eval_time: 3m
        exp_samples: [{ labels: 'ALERTS{alertname="OperationStopped", alertstate="firing", instance="a1", operation="update", severity="critical"}', value: 1 }]
  - name: an unattended update runs, stops and is finished by hand, which one node misses
    interval: 1m
    input_series:
      - { series: 'ennead_audit_records{instance="a1"}', values: "7x2 8x2 10x3" }
      - { series: 'ennead_unattended_update_stop_seconds{instance="a1"}', values: "86400x2 170x2 stale" }
      - { series: 'ennead_audit_records{instance="a2"}', values: "7x2 8x6" }
      - { series: 'ennead_unattended_update_stop_seconds{instance="a2"}', values: "86400x2 170x6" }
    promql_expr_test:
      - { expr: 'ALERTS{alertname="UnattendedUpdateStopped"}', eval_time: 2m, exp_samples: [] }
      - expr: ALERTS{alertname="UnattendedUpdateStopped", alertstate="firing"}
        eval_time: 4m
        exp_samples: [{ labels: 'ALERTS{alertname="UnattendedUpdateStopped", alertstate="firing", severity="critical"}', value: 1 }]
      - { expr: 'ALERTS{alertname="UnattendedUpdateStopped"}', eval_time: 8m, exp_samples: [] }

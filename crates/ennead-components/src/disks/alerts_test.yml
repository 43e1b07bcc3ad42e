# Run by `promtool test rules`: the rule fires for a1, and not for a2, which unlocks during its boot.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - { series: 'node_systemd_unit_state{instance="a1", name="ennead-disks.service", state="activating"}', values: "1x8" }
      - { series: 'node_systemd_unit_state{instance="a2", name="ennead-disks.service", state="activating"}', values: "1 1 0x6" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="DiskLocked", alertstate="firing"})
        eval_time: 90s
        exp_samples: [{ labels: '{instance="a1"}', value: 1 }]

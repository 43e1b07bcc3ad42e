# Run by `promtool test rules`: every rule fires for the volume `bad`, and none for `good`.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'ennead_volume_mounted{instance="a1", volume="good"}', values: "1x240" }
      - { series: 'ennead_volume_mounted{instance="a2", volume="good"}', values: "0x240" }
      - { series: 'ennead_volume_mounted{instance="a2", volume="bad"}', values: "0x240" }
      - { series: 'ennead_volume_used_ratio{volume="good"}', values: "0.8x240" }
      - { series: 'ennead_volume_used_ratio{volume="bad"}', values: "0.9x240" }
      - { series: 'ennead_volume_backup_end_seconds{volume="good"}', values: "0+60x240" }
      - { series: 'ennead_volume_backup_end_seconds{volume="bad"}', values: "0x240" }
      - { series: 'ennead_volume_write_error_seconds{volume="good"}', values: "60x240" }
      - { series: 'ennead_volume_write_error_seconds{volume="bad"}', values: "14000x240" }
      - { series: 'ennead_volume_unflushed_seconds{volume="good"}', values: "1x240" }
      - { series: 'ennead_volume_unflushed_seconds{volume="bad"}', values: "30x240" }
    promql_expr_test:
      - expr: count by (alertname, volume) (ALERTS{alertstate="firing"})
        eval_time: 4h
        exp_samples:
          - { labels: '{alertname="VolumeUnavailable", volume="bad"}', value: 1 }
          - { labels: '{alertname="VolumeNearlyFull", volume="bad"}', value: 1 }
          - { labels: '{alertname="VolumeBackupOld", volume="bad"}', value: 1 }
          - { labels: '{alertname="VolumeWriteFailed", volume="bad"}', value: 1 }
          - { labels: '{alertname="VolumeFlushSlow", volume="bad"}', value: 1 }

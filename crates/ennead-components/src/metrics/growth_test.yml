# Run by `promtool test rules`. These tests cover weeks, so they take larger steps than those of alerts_test.yml.
rule_files: [alerts.yml]
evaluation_interval: 6h
tests:
  - name: no trend, no alert
    interval: 6h
    input_series:
      # A new platform fills more than half of its disk in two days.
      - { series: 'node_filesystem_size_bytes{instance="young", mountpoint="/"}', values: "1000x120" }
      - { series: 'node_filesystem_avail_bytes{instance="young", mountpoint="/"}', values: "900-75x8 300x111" }
      # One import that takes most of a day.
      - { series: 'node_filesystem_size_bytes{instance="import", mountpoint="/"}', values: "1000x120" }
      - { series: 'node_filesystem_avail_bytes{instance="import", mountpoint="/"}', values: "900x64 900-250x3 150x51" }
      # Backups pile up for a week, and then expire.
      - { series: 'node_filesystem_size_bytes{instance="backups", mountpoint="/"}', values: "1000x120" }
      - { series: 'node_filesystem_avail_bytes{instance="backups", mountpoint="/"}', values: "120x0 390-10x27 390-10x27 390-10x27 390-10x27" }
      # The weekly restore test of a database that grows slowly.
      - { series: 'node_filesystem_size_bytes{instance="scratch", mountpoint="/"}', values: "1000x120" }
      - { series: 'node_filesystem_avail_bytes{instance="scratch", mountpoint="/"}', values: "900x24 500 200 200 900x24 500 190 190 900x24 500 180 180 900x24 500 170 170" }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertname="DiskFillsUp"}[28d])', eval_time: 28d, exp_samples: [] }
  - name: steady growth
    interval: 6h
    input_series:
      # Full after 20 days.
      - { series: 'node_filesystem_size_bytes{instance="steady", mountpoint="/"}', values: "1000x80" }
      - { series: 'node_filesystem_avail_bytes{instance="steady", mountpoint="/"}', values: "800-10x80" }
      # The same, but the disk is enlarged after 15 days.
      - { series: 'node_filesystem_size_bytes{instance="enlarged", mountpoint="/"}', values: "1000x60 2000x19" }
      - { series: 'node_filesystem_avail_bytes{instance="enlarged", mountpoint="/"}', values: "800-10x60 1190-10x19" }
      # Calm for ten days, and then full in ten more.
      - { series: 'node_filesystem_size_bytes{instance="sudden", mountpoint="/"}', values: "1000x80" }
      - { series: 'node_filesystem_avail_bytes{instance="sudden", mountpoint="/"}', values: "800x39 800-20x40" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="DiskFillsUp", alertstate="firing"})
        eval_time: 12d18h
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="DiskFillsUp", alertstate="firing"})
        eval_time: 13d12h
        exp_samples: [{ labels: '{instance="steady"}', value: 1 }, { labels: '{instance="enlarged"}', value: 1 }, { labels: '{instance="sudden"}', value: 1 }]
      - expr: count by (instance) (ALERTS{alertname="DiskFillsUp", alertstate="firing"})
        eval_time: 16d
        exp_samples: [{ labels: '{instance="steady"}', value: 1 }, { labels: '{instance="sudden"}', value: 1 }]
  - name: growth in weekly steps
    interval: 6h
    input_series:
      # Each full backup stays. The one on day 28 will not fit.
      - { series: 'node_filesystem_size_bytes{instance="backups", mountpoint="/"}', values: "1000x112" }
      - { series: 'node_filesystem_avail_bytes{instance="backups", mountpoint="/"}', values: "700x27 500x27 300x27 100x28" }
      # The same, but older ones are deleted after 23 days.
      - { series: 'node_filesystem_size_bytes{instance="deleted", mountpoint="/"}', values: "1000x112" }
      - { series: 'node_filesystem_avail_bytes{instance="deleted", mountpoint="/"}', values: "700x27 500x27 300x27 100x7 600x20" }
      # The restore test on day 27 will not fit.
      - { series: 'node_filesystem_size_bytes{instance="scratch", mountpoint="/"}', values: "1000x112" }
      - { series: 'node_filesystem_avail_bytes{instance="scratch", mountpoint="/"}', values: "900x26 500 900x26 300 900x26 100 900x28" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="DiskFillsUp", alertstate="firing"})
        eval_time: 20d
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="DiskFillsUp", alertstate="firing"})
        eval_time: 22d
        exp_samples: [{ labels: '{instance="scratch"}', value: 1 }, { labels: '{instance="backups"}', value: 1 }, { labels: '{instance="deleted"}', value: 1 }]
      - expr: count by (instance) (ALERTS{alertname="DiskFillsUp", alertstate="firing"})
        eval_time: 24d
        exp_samples: [{ labels: '{instance="scratch"}', value: 1 }, { labels: '{instance="backups"}', value: 1 }]

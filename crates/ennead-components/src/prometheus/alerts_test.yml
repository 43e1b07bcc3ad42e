# Run by `promtool test rules`: a service that is silent for good, one that restarts, and a node, whose
# alert is another.
rule_files: [alerts.yml]
evaluation_interval: 5s
tests:
  - interval: 15s
    input_series:
      - { series: 'up{job="etcd", instance="v1"}', values: "1 0x10" }
      - { series: 'up{job="etcd", instance="v2"}', values: "1 0 1x10" }
      - { series: 'up{job="node", instance="v3"}', values: "1 0x10" }
      - { series: 'probe_success{job="entry", entry="public", instance="1.2.3.4", site="a"}', values: "1x4 0x6 1x10" }
      - { series: 'probe_success{job="entry", entry="public", instance="1.2.3.5", site="b"}', values: "1x20" }
      - { series: 'ennead_database_answers{access="write", instance="v1"}', values: "1x4 0x20" }
      - { series: 'ennead_database_answers{access="write", instance="v2"}', values: "1x8 0x20" }
      - { series: 'ennead_database_answers{access="read", instance="v1"}', values: "0x4 1x20" }
      - { series: 'ennead_database_answers{access="read", instance="v2"}', values: "1x4 0x20" }
      - { series: 'node_textfile_mtime_seconds{file="/x/database.prom", instance="v1"}', values: "0+15x30" }
      - { series: 'node_textfile_mtime_seconds{file="/x/database.prom", instance="v2"}', values: "0+15x30" }
      # A timer that stopped: its last answer does not count.
      - { series: 'ennead_database_answers{access="write", instance="v3"}', values: "1x30" }
      - { series: 'node_textfile_mtime_seconds{file="/x/database.prom", instance="v3"}', values: "0x30" }
    alert_rule_test:
      - { alertname: DatabaseUnavailable, eval_time: 2m30s, exp_alerts: [] }
      - { alertname: Heartbeat, eval_time: 1m, exp_alerts: [{}] }
      - { alertname: EntryUnsteady, eval_time: 45s, exp_alerts: [] }
      - { alertname: EntryDown, eval_time: 1m30s, exp_alerts: [] }
      - { alertname: ServiceSilent, eval_time: 40s, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseUnavailable", alertstate="firing"}
        eval_time: 4m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseUnavailable", alertstate="firing", access="write", severity="critical"}', value: 1 }]
      - expr: ALERTS{alertname="EntryUnsteady", alertstate="firing"}
        eval_time: 5m
        exp_samples: [{ labels: 'ALERTS{alertname="EntryUnsteady", alertstate="firing", entry="public", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="EntryDown", alertstate="firing"}
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="EntryDown", alertstate="firing", entry="public", instance="1.2.3.4", severity="critical"}', value: 1 }]
      - expr: ALERTS{alertname="ServiceSilent", alertstate="firing"}
        eval_time: 1m
        exp_samples: [{ labels: 'ALERTS{alertname="ServiceSilent", alertstate="firing", job="etcd", instance="v1", severity="critical"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'alertmanager_notifications_failed_total{instance="v1", integration="slack", reason="clientError"}', values: "0+1x20" }
      - { series: 'alertmanager_notifications_failed_total{instance="v1", integration="email", reason="other"}', values: "0 1x20" }
    promql_expr_test:
      - expr: ALERTS{alertname="AlertsUndelivered", alertstate="firing"}
        eval_time: 10m
        exp_samples: [{ labels: 'ALERTS{alertname="AlertsUndelivered", alertstate="firing", instance="v1", integration="slack", severity="critical"}', value: 1 }]
  # Stores that refuse samples (v1), never answered (v2), fall behind (v3), and only need second tries (v4).
  - interval: 1m
    input_series:
      - { series: 'prometheus_remote_storage_samples_failed_total{job="prometheus", instance="v1"}', values: "0+100x20" }
      - { series: 'prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="prometheus", instance="v1"}', values: "0+60x20" }
      - { series: 'prometheus_remote_storage_samples_retried_total{job="prometheus", instance="v2"}', values: "0+100x20" }
      - { series: 'prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="prometheus", instance="v3"}', values: "0+10x20" }
      - { series: 'prometheus_remote_storage_samples_retried_total{job="prometheus", instance="v4"}', values: "0+100x20" }
      - { series: 'prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="prometheus", instance="v4"}', values: "0+60x20" }
      - { series: 'prometheus_rule_evaluation_failures_total{job="prometheus", instance="v1", rule_group="/a.yml;shop/alerts.yml"}', values: "0+4x20" }
      - { series: 'prometheus_rule_evaluation_failures_total{job="prometheus", instance="v1", rule_group="/b.yml;once"}', values: "0 1x20" }
    alert_rule_test:
      - alertname: RuleFails
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: prometheus, instance: v1, rule_group: "/a.yml;shop/alerts.yml", severity: warning }
            exp_annotations:
              summary: a rule in shop/alerts.yml fails, so its alert cannot fire
              runbook: "`ennead ssh v1 -- journalctl -u prometheus -n 20` names the rule and the reason"
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="MetricsUnsent", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{instance="v1"}', value: 1 }, { labels: '{instance="v2"}', value: 1 }, { labels: '{instance="v3"}', value: 1 }]

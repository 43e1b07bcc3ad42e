# Run by `promtool test rules`.
rule_files: [alerts.yml]
evaluation_interval: 5s
tests:
  - name: a failover causes no alert, a database without a primary does
    interval: 15s
    input_series:
      - { series: 'patroni_primary{instance="d1"}', values: "1 1 0x20" }
      - { series: 'patroni_primary{instance="d2"}', values: "0 0 0 1 1 1 0x20" }
    alert_rule_test:
      - { alertname: DatabaseWithoutPrimary, eval_time: 1m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseWithoutPrimary", alertstate="firing"}
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseWithoutPrimary", alertstate="firing", severity="critical"}', value: 1 }]
  - name: the moment after a failover causes no alert, a primary that stays alone does
    interval: 15s
    input_series:
      - { series: 'ennead_database_alone{instance="d1"}', values: "1x8 0 0 1x20" }
    alert_rule_test:
      - { alertname: DatabaseWithoutReplica, eval_time: 150s, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseWithoutReplica", alertstate="firing"}
        eval_time: 6m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseWithoutReplica", alertstate="firing", instance="d1", severity="critical"}', value: 1 }]
  - name: no member answers
    interval: 15s
    input_series:
      - { series: 'patroni_primary{instance="d1"}', values: "1 1 stale" }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseWithoutPrimary", alertstate="firing"}
        eval_time: 1m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseWithoutPrimary", alertstate="firing", severity="critical"}', value: 1 }]
  - name: two primaries between two scrapes cause no alert, two for longer do
    interval: 15s
    input_series:
      - { series: 'patroni_primary{instance="d1"}', values: "1 1 1 0 0 1x20" }
      - { series: 'patroni_primary{instance="d2"}', values: "0 0 1 1 1 1x20" }
    alert_rule_test:
      - { alertname: DatabaseWithTwoPrimaries, eval_time: 1m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseWithTwoPrimaries", alertstate="firing"}
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseWithTwoPrimaries", alertstate="firing", severity="critical"}', value: 1 }]
  - name: a replica whose PostgreSQL is dead, one that receives no WAL, and two healthy ones
    interval: 15s
    input_series:
      - { series: 'patroni_postgres_running{instance="d1"}', values: "1x20" }
      - { series: 'patroni_postgres_running{instance="d2"}', values: "0x20" }
      - { series: 'patroni_postgres_running{instance="d3"}', values: "1x20" }
      - { series: 'patroni_postgres_running{instance="d4"}', values: "1x20" }
      - { series: 'patroni_replica{instance="d1"}', values: "0x20" }
      - { series: 'patroni_replica{instance="d3"}', values: "1x20" }
      - { series: 'patroni_replica{instance="d4"}', values: "1x20" }
      - { series: 'patroni_postgres_streaming{instance="d1"}', values: "0x20" }
      - { series: 'patroni_postgres_streaming{instance="d3"}', values: "0x20" }
      - { series: 'patroni_postgres_streaming{instance="d4"}', values: "1x20" }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseMemberDown", alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - { labels: 'ALERTS{alertname="DatabaseMemberDown", alertstate="firing", severity="critical", instance="d2"}', value: 1 }
          - { labels: 'ALERTS{alertname="DatabaseMemberDown", alertstate="firing", severity="critical", instance="d3"}', value: 1 }
  - name: under load, a replica that has stalled, one that follows, and the primary itself
    interval: 15s
    input_series:
      - { series: 'patroni_xlog_location{instance="d1"}', values: "1000+100000000x20" }
      - { series: 'patroni_xlog_location{instance="d2"}', values: "0x20" }
      - { series: 'patroni_xlog_location{instance="d3"}', values: "0x20" }
      - { series: 'patroni_xlog_replayed_location{instance="d1"}', values: "0x20" }
      - { series: 'patroni_xlog_replayed_location{instance="d2"}', values: "900x20" }
      - { series: 'patroni_xlog_replayed_location{instance="d3"}', values: "1000 1000+100000000x19" }
      - { series: 'patroni_replica{instance="d1"}', values: "0x20" }
      - { series: 'patroni_replica{instance="d2"}', values: "1x20" }
      - { series: 'patroni_replica{instance="d3"}', values: "1x20" }
    promql_expr_test:
      - expr: ALERTS{alertname="ReplicaBehind", alertstate="firing"}
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="ReplicaBehind", alertstate="firing", instance="d2", severity="warning"}', value: 1 }]
  - name: the primary is idle, and only d2 lacks its last write
    interval: 15s
    input_series:
      - { series: 'patroni_xlog_location{instance="d1"}', values: "1000x20" }
      - { series: 'patroni_xlog_replayed_location{instance="d2"}', values: "900x20" }
      - { series: 'patroni_xlog_replayed_location{instance="d3"}', values: "1000x20" }
      - { series: 'patroni_replica{instance="d2"}', values: "1x20" }
      - { series: 'patroni_replica{instance="d3"}', values: "1x20" }
    promql_expr_test:
      - expr: ALERTS{alertname="ReplicaBehind", alertstate="firing"}
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="ReplicaBehind", alertstate="firing", instance="d2", severity="warning"}', value: 1 }]
  - name: d1 has almost no free connections, d2 has enough
    interval: 15s
    input_series:
      - { series: 'pg_stat_database_numbackends{instance="d1", datname="app"}', values: "80x20" }
      - { series: 'pg_stat_database_numbackends{instance="d1", datname="postgres"}', values: "5x20" }
      - { series: 'pg_stat_database_numbackends{instance="d2", datname="app"}', values: "75x20" }
      - { series: 'pg_settings_max_connections{instance="d1", server="s"}', values: "250x20" }
      - { series: 'pg_settings_max_connections{instance="d2", server="s"}', values: "250x20" }
    promql_expr_test:
      - expr: ALERTS{alertname="ConnectionsFull", alertstate="firing"}
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="ConnectionsFull", alertstate="firing", instance="d1", severity="warning"}', value: 1 }]
  - name: a transaction that does not end, a short one, and the connection of a replica
    interval: 15s
    input_series:
      - { series: 'pg_stat_activity_max_tx_duration{backend_type="client backend", instance="d1", datname="app", usename="app", state="active"}', values: "0+15x20" }
      - { series: 'pg_stat_activity_max_tx_duration{backend_type="client backend", instance="d1", datname="app", usename="fast", state="active"}', values: "1x20" }
      - { series: 'pg_stat_activity_max_tx_duration{backend_type="walsender", instance="d1", usename="replicator", state="active"}', values: "900x20" }
    alert_rule_test:
      - { alertname: TransactionLong, eval_time: 2m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="TransactionLong", alertstate="firing"}
        eval_time: 3m
        exp_samples: [{ labels: 'ALERTS{alertname="TransactionLong", alertstate="firing", instance="d1", datname="app", usename="app", severity="warning"}', value: 1 }]
  - name: d2 takes over from d1
    interval: 15s
    input_series:
      - { series: 'patroni_primary{instance="d1"}', values: "1x10 0x30" }
      - { series: 'patroni_primary{instance="d2"}', values: "0x10 1x30" }
    alert_rule_test:
      - { alertname: DatabaseSwitched, eval_time: 2m, exp_alerts: [] }
      - { alertname: DatabaseSwitched, eval_time: 6m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseSwitched", alertstate="firing"}
        eval_time: 3m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseSwitched", alertstate="firing", instance="d2", severity="info"}', value: 1 }]
  - name: there and back again, on a platform that is one minute old
    interval: 15s
    input_series:
      - { series: 'patroni_primary{instance="d1"}', values: "1x3 0x1 1x30" }
      - { series: 'patroni_primary{instance="d2"}', values: "0x3 1x1 0x30" }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseSwitched", alertstate="firing"}
        eval_time: 1m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseSwitched", alertstate="firing", instance="d2", severity="info"}', value: 1 }]
      - expr: ALERTS{alertname="DatabaseSwitched", alertstate="firing"}
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseSwitched", alertstate="firing", instance="d1", severity="info"}', value: 1 }]
  - name: a forgotten pause
    interval: 1m
    input_series:
      - { series: 'patroni_is_paused{instance="d1"}', values: "0 1x80" }
    alert_rule_test:
      - { alertname: FailoverPaused, eval_time: 30m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="FailoverPaused", alertstate="firing"}
        eval_time: 70m
        exp_samples: [{ labels: 'ALERTS{alertname="FailoverPaused", alertstate="firing", severity="critical"}', value: 1 }]
  - name: a lost slot, and an import that keeps failing
    interval: 1m
    input_series:
      - { series: 'ennead_slot_lost{instance="d1", slot="feed"}', values: "_ 1x5" }
      - { series: 'ennead_subscription_fails{instance="d1", database="shop", error="duplicate key"}', values: "1x5" }
    alert_rule_test:
      - { alertname: SlotLost, eval_time: 30s, exp_alerts: [] }
      - { alertname: ImportFails, eval_time: 1m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname=~"SlotLost|ImportFails"}
        eval_time: 3m
        exp_samples:
          - { labels: 'ALERTS{alertname="SlotLost", alertstate="firing", severity="critical", slot="feed"}', value: 1 }
          - { labels: 'ALERTS{alertname="ImportFails", alertstate="firing", severity="warning", database="shop", error="duplicate key"}', value: 1 }
  - name: old transaction IDs, and a slot without a reader
    interval: 1m
    input_series:
      - { series: 'ennead_database_xid_age{instance="d1"}', values: "2e8 1.1e9" }
      - { series: 'ennead_slot_bytes{instance="d1", slot="feed"}', values: "1e8 3e9" }
      - { series: 'ennead_slot_limit_bytes{instance="d1"}', values: "1e10 1e10" }
    alert_rule_test:
      - { alertname: TransactionIdsOld, eval_time: 30s, exp_alerts: [] }
      - { alertname: SlotBehind, eval_time: 30s, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname=~"TransactionIdsOld|SlotBehind"}
        eval_time: 1m
        exp_samples:
          - { labels: 'ALERTS{alertname="TransactionIdsOld", alertstate="firing", severity="critical"}', value: 1 }
          - { labels: 'ALERTS{alertname="SlotBehind", alertstate="firing", severity="warning", slot="feed"}', value: 1 }
  - interval: 1m
    input_series:
      # Five minutes away, at home for ten, then away for good.
      - { series: 'patroni_primary{instance="far"}', values: "1x4 0x9 1x30" }
      - { series: 'patroni_primary{instance="near"}', values: "0x4 1x9 0x30" }
      - { series: 'ennead_postgres_away_from_home{instance="far"}', values: "1x45" }
    alert_rule_test:
      - { alertname: DatabaseAwayFromHome, eval_time: 25m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseAwayFromHome", alertstate="firing"}
        eval_time: 35m
        exp_samples:
          - { labels: 'ALERTS{alertname="DatabaseAwayFromHome", alertstate="firing", instance="far", severity="warning"}', value: 1 }
  - name: a replica's lost copy of a slot has cost no reader anything, but its WAL counts
    interval: 1m
    input_series:
      - { series: 'patroni_replica{instance="d2"}', values: "1x5" }
      - { series: 'ennead_slot_lost{instance="d2", slot="feed"}', values: "1x5" }
      - { series: 'ennead_slot_bytes{instance="d2", slot="old"}', values: "3e9x5" }
      - { series: 'ennead_slot_limit_bytes{instance="d2"}', values: "1e10x5" }
    promql_expr_test:
      - expr: ALERTS{alertname=~"SlotLost|SlotBehind"}
        eval_time: 1m
        exp_samples: [{ labels: 'ALERTS{alertname="SlotBehind", alertstate="firing", severity="warning", slot="old"}', value: 1 }]
  - name: a damaged page on a replica, a sequence that fills up, and a new collation library
    interval: 1m
    input_series:
      - { series: 'ennead_checksum_failures{instance="d2", database="shop"}', values: "_ 1x5" }
      - { series: 'ennead_sequence_used_ratio{instance="d1", database="shop", sequence="public.ids"}', values: "0.7 0.8x5" }
      - { series: 'ennead_collation_changed{instance="d3", database="shop", collation="default"}', values: "_ 1x5" }
    promql_expr_test:
      - { expr: 'ALERTS{database="shop"}', eval_time: 30s, exp_samples: [] }
      - expr: ALERTS{alertname=~"ChecksumFailed|SequenceEnds"}
        eval_time: 1m
        exp_samples:
          - { labels: 'ALERTS{alertname="ChecksumFailed", alertstate="firing", severity="critical", instance="d2", database="shop"}', value: 1 }
          - { labels: 'ALERTS{alertname="SequenceEnds", alertstate="firing", severity="warning", database="shop", sequence="public.ids"}', value: 1 }
    alert_rule_test:
      - alertname: CollationChanged
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, database: shop, collation: default }
            exp_annotations:
              summary: "the library of the collation default in shop has changed: indexes may miss rows and admit duplicates"
              runbook: "`ennead node update`, so that all nodes have one version; then, in `ennead psql -d shop --superuser`: `REINDEX DATABASE`, and `ALTER DATABASE shop REFRESH COLLATION VERSION`"
  - name: one database cannot be checked for an hour, another for good
    interval: 1m
    input_series:
      - { series: 'ennead_survey_failed{instance="d1", database="blog"}', values: "1x60 0x120" }
      - { series: 'ennead_survey_failed{instance="d1", database="shop"}', values: "1x180" }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseUnchecked", alertstate="firing"}
        eval_time: 160m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseUnchecked", alertstate="firing", severity="warning", instance="d1", database="shop"}', value: 1 }]
  - name: one setting is overridden for a moment, another for good
    interval: 1m
    input_series:
      - { series: 'ennead_setting_overridden{instance="d1", setting="work_mem"}', values: "1x2 stale" }
      - { series: 'ennead_setting_overridden{instance="d2", setting="archive_command"}', values: "1x9" }
    promql_expr_test:
      - expr: ALERTS{alertname="SettingOverridden", alertstate="firing"}
        eval_time: 6m
        exp_samples: [{ labels: 'ALERTS{alertname="SettingOverridden", alertstate="firing", severity="warning", instance="d2", setting="archive_command"}', value: 1 }]
  - name: a query that loses its index; not a fast busy one, a slow rare one, or two long statements of a migration
    interval: 15s
    input_series:
      - { series: 'pg_query_calls_total{instance="d1", datname="crm", queryid="-1"}', values: "0+30x40" }
      - { series: 'pg_query_seconds_total{instance="d1", datname="crm", queryid="-1"}', values: "0x7 7.5+7.5x32" }
      - { series: 'pg_query_calls_total{instance="d1", datname="crm", queryid="2"}', values: "0+15000x40" }
      - { series: 'pg_query_seconds_total{instance="d1", datname="crm", queryid="2"}', values: "0+60x40" }
      - { series: 'pg_query_calls_total{instance="d1", datname="crm", queryid="3"}', values: "0+1x40" }
      - { series: 'pg_query_seconds_total{instance="d1", datname="crm", queryid="3"}', values: "0+2x40" }
      - { series: 'pg_query_calls_total{instance="d1", datname="crm", queryid="4"}', values: "1x3 2x2 3x33" }
      - { series: 'pg_query_seconds_total{instance="d1", datname="crm", queryid="4"}', values: "2x3 600x2 645x33" }
    alert_rule_test:
      - { alertname: SlowQuery, eval_time: 3m30s, exp_alerts: [] }
      - alertname: SlowQuery
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: d1, datname: crm, queryid: "-1" }
            exp_annotations:
              summary: "a frequent query in crm on d1 takes 250ms on average"
              runbook: "`ennead database queries --node d1 --id -1` shows it, and whether a lock holds it up; otherwise it may lack an index"
  - name: a database near its own limit, and a crash
    interval: 1m
    input_series:
      - { series: 'ennead_database_connections_used_ratio{instance="d1", database="shop"}', values: "0.8x2" }
      - { series: 'ennead_database_connections_used_ratio{instance="d1", database="blog"}', values: "0.75x2" }
      - { series: 'ennead_database_crashed{instance="d1"}', values: "0 1 1" }
      - { series: 'ennead_database_crashed{instance="d2"}', values: "0x2" }
    promql_expr_test:
      - expr: ALERTS{alertname="DatabaseNearItsLimit", alertstate="firing"}
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseNearItsLimit", alertstate="firing", database="shop", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="DatabaseCrashed", alertstate="firing"}
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="DatabaseCrashed", alertstate="firing", instance="d1", severity="warning"}', value: 1 }]

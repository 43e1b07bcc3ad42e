# Rules of Prometheus about etcd. docs/guide/runbooks.md says what to do for each.
groups:
  - name: etcd
    rules:
      - alert: EtcdWithoutLeader
        expr: etcd_server_has_leader{job="etcd"} == 0
        for: 20s
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "etcd on {{ $labels.instance }} sees no leader: the database cannot fail over"
          runbook: "`ennead status` shows which voters are down; a majority must run and reach each other"
      - alert: EtcdFilling
        expr: max(etcd_mvcc_db_total_size_in_bytes{job="etcd"} / etcd_server_quota_backend_bytes{job="etcd"}) > 0.80
        for: 1m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd has used {{ $value | humanizePercentage }} of its quota, at which it refuses writes"
          runbook: "raise `quota_mib` in [components.etcd], and run `ennead up`"
      - alert: EtcdFull
        expr: max(ennead_etcd_full{cluster="etcd"}) == 1
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "etcd has reached its quota and refuses writes: the database cannot fail over"
          runbook: "`ennead up` drops its history and lets it write again; if that is not enough, raise `quota_mib` in [components.etcd] first"

# Rules of Prometheus about the store of Kubernetes. docs/guide/runbooks.md says what to do for each.
groups:
  - name: kubernetes-etcd
    rules:
      - alert: KubernetesEtcdWithoutLeader
        expr: etcd_server_has_leader{job="kubernetes-etcd"} == 0
        for: 20s
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "the store of Kubernetes on {{ $labels.instance }} sees no leader: nothing can be deployed"
          runbook: "`ennead status` shows which voters are down; a majority must run and reach each other"
      - alert: KubernetesEtcdFilling
        expr: max(etcd_mvcc_db_total_size_in_bytes{job="kubernetes-etcd"} / etcd_server_quota_backend_bytes{job="kubernetes-etcd"}) > 0.80
        for: 1m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the store of Kubernetes has used {{ $value | humanizePercentage }} of its quota, at which it refuses writes"
          runbook: "raise `quota_mib` in [components.kubernetes-etcd], and run `ennead up`"
      - alert: KubernetesEtcdFull
        expr: max(ennead_etcd_full{cluster="kubernetes-etcd"}) == 1
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "the store of Kubernetes has reached its quota and refuses writes: nothing can be deployed, and lost replicas are not replaced"
          runbook: "`ennead up` drops its history and lets it write again; if that is not enough, raise `quota_mib` in [components.kubernetes-etcd] first"

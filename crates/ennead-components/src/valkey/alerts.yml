# Rules of Prometheus about the cache. docs/guide/runbooks.md says what to do for each.
groups:
  - name: valkey
    rules:
      - alert: CacheWithoutReplica
        # A single node has no replica.
        expr: >-
          (max by (cache) (redis_connected_slaves) or 0 * count by (cache) (up{job="prometheus-redis-exporter"})) < 1
          and count by (cache) (up{job="prometheus-redis-exporter"}) > 1
        # Longer than a failover takes.
        for: 20s
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "no replica follows the primary of the cache {{ $labels.cache }}: with three nodes or more, writes fail"
          runbook: "`ennead status` shows which nodes are down; `ennead up` replaces lost ones"
      - alert: CacheAwayFromHome
        expr: max by (cache, instance) (redis_connected_slaves) > 0 and on (instance) ennead_valkey_away_from_home
        for: 15m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the primary of the cache {{ $labels.cache }} is on {{ $labels.instance }}, outside the home site: every command travels there"
          runbook: "it returns once all of the cache's nodes are healthy; `ennead status` shows which one is not"
      - alert: CacheFull
        # A cache that may evict every key is meant to be full.
        expr: >-
          max by (cache) (redis_memory_used_bytes / redis_memory_max_bytes) > 0.90
          unless on (cache) redis_instance_info{maxmemory_policy=~"allkeys-.*"}
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the cache of {{ $labels.cache }} is {{ $value | humanizePercentage }} full"
          runbook: "at 100%, its writes fail; raise `memory_mib` of `[components.valkey]` in the spec, or give it an `eviction` there if it holds no jobs; then `ennead up`"
      - alert: CacheKilled
        # Only restarts after a crash count.
        expr: label_replace(increase(node_systemd_service_restart_total{name=~"valkey-server@.*"}[15m]) > 0, "cache", "$1", "name", ".*@(.*)[.]service")
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the cache of {{ $labels.cache }} on {{ $labels.instance }} crashed, or was killed at its memory limit"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u {{ $labels.name }} -n 50` says which; look for a script that needs much memory"

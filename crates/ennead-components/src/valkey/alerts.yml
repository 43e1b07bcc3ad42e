# Rules of Prometheus about the cache. README.md says what to do for each.
groups:
  - name: valkey
    rules:
      - alert: CacheWithoutReplica
        # A single node has no replica.
        expr: (max(redis_connected_slaves) or vector(0)) < 1 and on () count(up{job="prometheus-redis-exporter"}) > 1
        # Longer than a failover takes.
        for: 20s
        labels: { severity: critical }
        annotations:
          summary: "no replica follows the cache's primary: with three nodes or more, writes fail"
          runbook: "`ennead status` shows which nodes are down; `ennead up` replaces lost ones"
      - alert: CacheAwayFromHome
        expr: max by (instance) (redis_connected_slaves) > 0 and on (instance) ennead_valkey_away_from_home
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "the cache's primary is on {{ $labels.instance }}, outside the home site: every command travels there"
          runbook: "it returns once all of the cache's nodes are healthy; `ennead status` shows which one is not"
      - alert: CacheFull
        expr: max(redis_memory_used_bytes / redis_memory_max_bytes) > 0.90
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            the cache is {{ $value | humanizePercentage }} full
            {{- with query "topk(1, ennead_cache_bytes)" }}, mostly with keys of {{ . | first | label "app" }}{{ end }}
          runbook: "keys of all applications are evicted; raise `memory_mib` of `[components.valkey]` in the spec, then `ennead up`"

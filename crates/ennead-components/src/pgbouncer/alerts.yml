# Rules of Prometheus about the pooler. docs/guide/runbooks.md says what to do for each.
groups:
  - name: pgbouncer
    rules:
      - alert: PoolerQueue
        expr: sum by (instance) (pgbouncer_pools_client_waiting_connections) > 0
        for: 1m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} clients wait for a connection to the database on {{ $labels.instance }}"
          runbook: "`ennead database sessions` shows what holds the connections"

# Rules of Prometheus about the workers' poolers. docs/guide/runbooks.md says what to do for each.
groups:
  - name: pooler
    rules:
      - alert: ApplicationsWaitForConnections
        # Sampled every two minutes, so a single switchover is not enough.
        expr: ennead_pooler_waiting_clients > 0
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} clients wait for a connection to the database on {{ $labels.instance }}"
          runbook: "`ennead database sessions` shows what holds the connections"

# Rules of Prometheus about the logs. docs/guide/runbooks.md says what to do for each.
groups:
  - name: logs
    rules:
      - alert: LogsMissing
        # `instance` is the sending node, so that its alert NodeDown inhibits this one.
        expr: label_replace(min by (node) (ennead_logs_lines), "instance", "$1", "node", "(.+)") == 0
        for: 10m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "no logs of {{ $labels.instance }} arrived for half an hour"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u ennead-journal -n 20` says why"
      - alert: LogsRefused
        # A single error is a broken connection. Errors every few seconds mean that a node keeps sending the same
        # entries.
        expr: rate(vl_http_errors_total{path="/insert/journald/upload"}[5m]) > 0.05
        for: 10m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} rejects logs of a node, which sends nothing else until they are accepted"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u ennead-logs -n 20` shows which node's, and why"
      - alert: LogsCut
        # The store counts lines over 2 MB only as its own warnings. That series begins with the first one.
        expr: >-
          sum by (instance) (increase(vl_too_long_lines_skipped_total[15m])) > 0
          or sum by (instance) (increase(vl_rows_dropped_total[15m])) > 0
          or sum by (instance) (vm_log_messages_total{job="ennead-logs", location=~".*/log_rows[.]go:.*"})
          - (sum by (instance) (vm_log_messages_total{job="ennead-logs", location=~".*/log_rows[.]go:.*"} offset 15m)
          or sum by (instance) (vm_log_messages_total{job="ennead-logs", location=~".*/log_rows[.]go:.*"}) * 0) > 0
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} dropped lines that are too long or have a wrong time"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u ennead-logs -n 20` shows them"
      - alert: LogsStopped
        expr: vl_storage_is_read_only == 1
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} accepts no more logs: its disk is nearly full"
          runbook: "`ennead ssh {{ $labels.instance }} -- du -xhd2 /var` shows what fills it"
      - alert: LogsTooLarge
        # The last two days are never deleted.
        expr: sum by (instance) (vl_data_size_bytes) > 1.1 * sum by (instance) (vl_max_disk_space_usage_bytes)
        for: 1h
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the logs of two days on {{ $labels.instance }} need more than `disk_gib`"
          runbook: "`ennead logs --web` shows who writes most; make it write less, or raise `disk_gib` in `[components.logs]`"

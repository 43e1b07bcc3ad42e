# Rules of Prometheus about the system of nodes. README.md says what to do for each.
groups:
  - name: base
    rules:
      - alert: UpdatesWaiting
        # Updates were waiting during the whole last week, and there is data from before.
        expr: min_over_time(ennead_updates_waiting[7d]) > 0 and count_over_time(ennead_updates_waiting[1d] offset 7d) > 0
        labels: { severity: warning }
        annotations:
          summary: "updates have waited for a week on {{ $labels.instance }}"
          runbook: "`ennead node update` installs them, one node at a time"

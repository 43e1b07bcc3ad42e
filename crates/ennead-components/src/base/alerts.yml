# Rules of Prometheus about the system of nodes. docs/guide/runbooks.md says what to do for each.
groups:
  - name: base
    rules:
      - alert: UpdatesWaiting
        # Updates were waiting all the time, and there is data from before. A weekly timer has a day to spare.
        expr: min_over_time(ennead_updates_waiting[8d]) > 0 and count_over_time(ennead_updates_waiting[1d] offset 8d) > 0
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "updates have waited for over a week on {{ $labels.instance }}"
          runbook: "`ennead node update` installs them, one node at a time; if a timer should have, see its journal"
      - alert: JobStalled
        # The time is renewed every minute while the job stands still, and collected every two.
        expr: time() - ennead_job_stalled_seconds < 300
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a backup, restore or copy on {{ $labels.instance }} has made no progress for five minutes"
          runbook: "`ennead status` names its process; check the disks and the network of the nodes involved"
      - alert: ServiceFrozen
        expr: ennead_service_was_frozen == 1
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.name }} on {{ $labels.instance }} was frozen, and has been restarted"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u {{ $labels.name }} -n 50` shows what it did before"
      - alert: OutsideNamesFail
        # Tried every two minutes. Two in a row have failed.
        expr: ennead_outside_names_fail == 1
        for: 150s
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} and its pods cannot resolve names outside the platform"
          runbook: "`ennead ssh {{ $labels.instance }} -- cat /etc/resolv.conf` shows its name servers; check that the node reaches them"

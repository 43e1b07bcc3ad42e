# Rules of Prometheus about workers. docs/guide/runbooks.md says what to do for each.
groups:
  - name: kubelet
    rules:
      - alert: WorkerDiskLow
        # Less than 5 % of the disk is left above the reserve. Pods may be evicted before DiskFull fires.
        expr: >-
          min by (instance) (node_filesystem_avail_bytes{mountpoint="/"} - 0.05 * node_filesystem_size_bytes)
          < max by (instance) (ennead_disk_reserve_bytes)
        for: 2m
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "the disk of {{ $labels.instance }} is so full that its pods will soon be evicted"
          runbook: "`ennead ssh {{ $labels.instance }} -- du -xhd2 /var` shows what fills it"
      - alert: AppLogFlood
        # A counter begins with its first dropped lines, so a new one counts too.
        expr: >-
          sum by (app) (ennead_app_log_lines_dropped_total
          unless ennead_app_log_lines_dropped_total == ennead_app_log_lines_dropped_total offset 5m)
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.app }} logs too fast, and has lost {{ $value | humanize }} lines"
          runbook: "`ennead logs {{ $labels.app }} --since 15m` shows the lines that were kept; make it log less"

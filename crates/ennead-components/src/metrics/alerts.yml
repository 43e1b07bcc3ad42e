# Rules of Prometheus about nodes and what runs on them. docs/guide/runbooks.md says what to do for each.
groups:
  - name: down
    # More often than other rules, because these inhibit ServiceSilent. They must begin before it, and end after it.
    interval: 5s
    rules:
      - alert: NodeDown
        expr: up{job="node"} == 0
        for: 20s
        keep_firing_for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: "`ennead status` says whether its server runs, and how to finish an update that has stopped; `ennead up` replaces a lost one"
      - alert: ServiceDown
        # `job` is the service's own job in Prometheus, so that this alert inhibits ServiceSilent.
        expr: label_replace(node_systemd_unit_state{state="active"} == 0, "job", "$1", "name", "(.+)[.]service")
        for: 15s
        keep_firing_for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.name }} does not run on {{ $labels.instance }}"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u {{ $labels.name }} -n 50`, then `ennead up`"
  - name: metrics
    rules:
      - alert: ServiceRestarts
        # Only restarts after a crash count.
        expr: increase(node_systemd_service_restart_total[15m]) > 3
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.name }} on {{ $labels.instance }} keeps crashing"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u {{ $labels.name }} -n 50` shows why"
      - alert: ComponentUnhealthy
        # The same tests as in `ennead status`, every two minutes. Two in a row have failed.
        expr: ennead_component_healthy == 0
        for: 150s
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.component }} on {{ $labels.instance }} is not healthy"
          runbook: "`ennead status` says why; `ennead up` repairs it"
      - alert: ComponentUnknown
        expr: ennead_component_unknown == 1
        for: 150s
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.component }} on {{ $labels.instance }} cannot be checked, so its problems may go unnoticed"
          runbook: "`ennead status` says why"
      - alert: ComponentFlaps
        # Each recovery resets the wait of the rule above.
        expr: resets(ennead_component_healthy[30m]) > 2
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.component }} on {{ $labels.instance }} keeps failing and recovering"
          runbook: "`ennead logs --node {{ $labels.instance }} --since 30m` says why"
      - alert: HealthUnknown
        expr: time() - node_textfile_mtime_seconds{file=~".*/(ennead|database)[.]prom"} > 600
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not tested its components or the database for {{ $value | humanizeDuration }}"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u ennead-metrics -n 50` says why"
      - alert: DiskFull
        # A disk that hovers around the limit is one alert: it ends at 88 %.
        expr: >-
          1 - node_filesystem_avail_bytes / node_filesystem_size_bytes > 0.90
          or 1 - node_filesystem_avail_bytes / node_filesystem_size_bytes > 0.88
          and on (instance, mountpoint) ALERTS{alertname="DiskFull", alertstate="firing"}
        for: 30s
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          runbook: "`ennead ssh {{ $labels.instance }} -- du -xhd2 /var` shows what fills it"
      - alert: CpuBusy
        expr: 1 - avg by (instance) (rate(node_cpu_seconds_total{mode="idle"}[5m])) > 0.80
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the CPUs of {{ $labels.instance }} are {{ $value | humanizePercentage }} busy"
          runbook: "`ennead ssh {{ $labels.instance }} -- top` shows the busiest processes"
      - alert: MemoryFull
        expr: 1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes > 0.85
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the memory of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          runbook: "`ennead ssh {{ $labels.instance }} -- systemd-cgtop -m` shows which units use most"
      - alert: ClockOff
        # Compared with the other nodes, because the clock of Prometheus may be the wrong one. A scrape takes 5 s at most.
        expr: >-
          abs(node_time_seconds - timestamp(node_time_seconds)
          - scalar(quantile(0.5, node_time_seconds - timestamp(node_time_seconds)))) > 5
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off"
          runbook: "`ennead ssh {{ $labels.instance }} -- timedatectl timesync-status` shows whether it reaches a time server"
      - alert: CertificateEnds
        # 60 days, as `ennead status` warns.
        expr: ennead_certificate_end_seconds - time() < 60 * 86400
        for: 10m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.file }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook: "`ennead up` renews it; the CA needs `ennead cert rotate --ca`"
      - alert: OperationStopped
        # No keep_firing_for: it must end before the silence that hides it while the command runs.
        # A Prometheus that has restarted would keep the last sample for five minutes.
        expr: time() - timestamp(ennead_out_of_use) < 45
        # After a reboot of the only Alertmanager, the command first has to renew that silence.
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "the {{ $labels.operation }} of {{ $labels.instance }} has stopped, and the node is still out of use"
          runbook: "repair what `ennead status` shows, and run {{ if eq $labels.operation `update` }}`ennead node update`{{ else }}the command that stopped (`ennead up` or `ennead node replace`){{ end }} again"
      - alert: UnattendedUpdateStopped
        # No keep_firing_for: only a person ends it.
        # A node that was away has a shorter copy of the audit log.
        expr: max(time() > ennead_unattended_update_stop_seconds and on (instance) ennead_audit_records == scalar(max(ennead_audit_records)))
        labels: { severity: critical }
        annotations:
          summary: "an unattended update has stopped, and no further one will start"
          runbook: "the journal of its timer says why; repair that, and then run `ennead node update` by hand"
      - alert: PlatformChanged
        # No keep_firing_for: it is an event.
        expr: time() - max by (command, who) (ennead_change_time_seconds) < 120
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.who }} changed the platform: {{ $labels.command }}"
          runbook: "`ennead audit show` shows the result"
  - name: growth
    # These rules read weeks of samples.
    interval: 2m
    rules:
      # Without the label `device`, which can change with a reboot.
      - record: ennead:disk_free:bytes
        expr: min by (instance, mountpoint) (node_filesystem_avail_bytes)
      - record: ennead:disk_used:bytes
        expr: max by (instance, mountpoint) (node_filesystem_size_bytes - node_filesystem_avail_bytes)
      - record: ennead:disk_day_growth:bytes
        expr: ennead:disk_used:bytes - ennead:disk_used:bytes offset 1d
      - record: ennead:disk_week_peak:bytes
        expr: max_over_time(ennead:disk_used:bytes[7d])
      - alert: DiskFullSoon
        # One large file raises the rate only for 15 minutes.
        expr: predict_linear(ennead:disk_free:bytes[15m], 4 * 3600) < 0
        for: 30m
        keep_firing_for: 30m
        labels: { severity: warning }
        annotations:
          summary: "at the rate of the last half hour, {{ $labels.mountpoint }} on {{ $labels.instance }} is full within four hours"
          runbook: "`ennead ssh {{ $labels.instance }} -- du -xhd2 /var` shows what fills it"
      - alert: DiskFillsUp
        # One import is no trend, so growth counts only if it has repeated itself:
        # - on each of three days, and beyond the peak of the week before, to which backups return every week;
        # - or in each of two weeks, from peak to peak. The day between them keeps one import from counting twice.
        #   A peak lasts for a week, so the last condition ends the alert once data has been deleted.
        expr: >-
          (
            ennead:disk_free:bytes < 7 * ennead:disk_day_growth:bytes
            and ennead:disk_free:bytes < 7 * ennead:disk_day_growth:bytes offset 1d
            and ennead:disk_free:bytes < 7 * ennead:disk_day_growth:bytes offset 2d
            and ennead:disk_free:bytes < 7 / 3 * (ennead:disk_used:bytes - ennead:disk_week_peak:bytes offset 3d)
          ) or (
            ennead:disk_free:bytes
            and ennead:disk_free:bytes + ennead:disk_used:bytes - ennead:disk_week_peak:bytes
              < ennead:disk_week_peak:bytes - ennead:disk_week_peak:bytes offset 7d
            and ennead:disk_free:bytes + ennead:disk_used:bytes - ennead:disk_week_peak:bytes
              < ennead:disk_week_peak:bytes offset 8d - ennead:disk_week_peak:bytes offset 15d
            and ennead:disk_used:bytes > 0.99 * ennead:disk_used:bytes offset 7d
          )
        for: 30m
        # Bridges a time at which Prometheus was down, days ago.
        keep_firing_for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} will be full within a week at its present growth; {{ $value | humanize1024 }}B are free"
          runbook: "`ennead ssh {{ $labels.instance }} -- du -xhd3 {{ $labels.mountpoint }}` shows what fills it; for more room, raise `disk_gb` (database), `size_gb` in [disks] (backups) or `server_type`, then run `ennead up`"

# Rules of Prometheus about every component with metrics. docs/guide/runbooks.md says what to do for each.
groups:
  - name: prometheus
    rules:
      # Alertmanager sends it to `heartbeat` of the spec and to nobody else.
      - alert: Heartbeat
        # No keep_firing_for: it never ends.
        expr: vector(1)
      - alert: AlertsUndelivered
        # A single failure may be a heartbeat's, and `increase` makes a little more than 1 of it.
        expr: sum by (instance, integration) (increase(alertmanager_notifications_failed_total[15m])) >= 2
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot deliver alerts by {{ $labels.integration }}"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u prometheus-alertmanager -n 20` shows why"
      - alert: MetricsUnsent
        # The store refuses samples, does not answer, or is too slow.
        expr: >-
          max by (instance) (rate(prometheus_remote_storage_samples_failed_total{job="prometheus"}[2m]) > 0
          or rate(prometheus_remote_storage_samples_retried_total{job="prometheus"}[2m]) > 0
          unless time() - prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="prometheus"} < 120
          or time() - prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="prometheus"} > 120)
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot send its metrics to `remote_write`"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u prometheus -n 20` shows why"
      - alert: RuleFails
        expr: increase(prometheus_rule_evaluation_failures_total{job="prometheus"}[2m]) > 0
        for: 10m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a rule in {{ $labels.rule_group | reReplaceAll `.*;` `` }} fails, so its alert cannot fire"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u prometheus -n 20` names the rule and the reason"
      # 1 when all addresses of an entry answer at least one site, 0.5 when half of them do. It begins with the first answer.
      - record: ennead:entry_answers
        expr: >-
          avg by (entry) (max by (entry, instance) (probe_success{job="entry"}))
          and on (entry) (probe_success{job="entry"} == 1 or last_over_time(ennead:entry_answers[1h]))
      - alert: EntryDown
        expr: max by (entry, instance) (probe_success{job="entry"}) == 0
        for: 30s
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "users get no answer from {{ $labels.instance }}"
          runbook: "`ennead status` shows the load balancers; the address should be with one that is `master`"
      - alert: EntryUnsteady
        # A tenth of the downtime that 99.99 % allow in a month.
        expr: 15 * sum_over_time((1 - ennead:entry_answers)[1h:15s]) > 26
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "users of {{ $labels.entry }} were without an answer for {{ $value | humanizeDuration }} in the last hour"
          runbook: "`ennead audit show` and the dashboard of the load balancers show what happened then"
      # 1 when some site can use the database.
      - record: ennead:database_answers
        # An old file says nothing.
        expr: max by (access) (ennead_database_answers and on (instance) time() - node_textfile_mtime_seconds{file=~".*/database[.]prom"} < 120)
      - alert: DatabaseUnavailable
        expr: ennead:database_answers == 0
        for: 30s
        keep_firing_for: 30s
        labels: { severity: critical }
        annotations:
          summary: "no {{ $labels.access }} reaches the database through the load balancers"
          runbook: "`ennead status` shows the load balancers, poolers and database; the journal of `ennead-ask-database` has the errors"
      - alert: ServiceSilent
        # No keep_firing_for: it must end before NodeDown and ServiceDown, which inhibit it.
        # Kubernetes' list of applications may be old. Other alerts are about them.
        # The API server is asked once a minute, and one miss is a restart.
        expr: up{job!~"node|applications|replicas"} == 0 unless up{job="kube-apiserver"} offset 1m == 1
        # Longer than NodeDown and ServiceDown, which suppress this alert, need to fire.
        for: 40s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} on {{ $labels.instance }} does not answer"
          runbook: "`ennead status`; a service that runs and does not answer may need a restart"

# Rules of Prometheus about Kubernetes. docs/guide/runbooks.md says what to do for each.
groups:
  - name: kubernetes
    rules:
      - alert: KubernetesApiErrors
        expr: sum by (instance) (rate(apiserver_request_total{code=~"5.."}[3m])) > 0.5
        for: 2m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the Kubernetes API on {{ $labels.instance }} fails requests: deployments do not progress"
          runbook: "`ennead status` shows its etcd; `ennead ssh NODE -- journalctl -u kube-apiserver` says why"
  - name: applications
    rules:
      - alert: AppDown
        # What has never been ready is still starting.
        expr: >-
          max by (app) (ennead_app_replicas_available) == 0 and max by (app) (ennead_app_replicas) > 0
          and on (app) (max_over_time(ennead_app_replicas_available[1h]) > 0 or ennead_app_replicas offset 15m)
        for: 1m
        keep_firing_for: 10m
        labels: { severity: critical }
        annotations:
          summary: "no replica of {{ $labels.app }} is ready"
          runbook: "`ennead logs {{ $labels.app }}` says why; `ennead app rollback {{ $labels.app }}` returns to the last version that served requests"
      - alert: AppReplicasMissing
        # Longer than a deploy takes.
        expr: 0 < max by (app) (ennead_app_replicas_available) < max by (app) (ennead_app_replicas)
        for: 12m
        keep_firing_for: 10m
        labels: { severity: warning }
        annotations:
          summary: "replicas of {{ $labels.app }} are missing; ready: {{ $value }}"
          runbook: "`ennead kubectl describe pods -l app={{ $labels.app }}` says what the others wait for"
      - alert: AppRestarts
        expr: max by (app) (increase(ennead_app_restarts_total[15m])) > 2
        keep_firing_for: 15m
        labels: { severity: warning }
        annotations:
          summary: "a replica of {{ $labels.app }} keeps restarting"
          runbook: "`ennead logs {{ $labels.app }} --since 15m` shows its last lines"
      - alert: AppOutOfMemory
        # A replica that loses only a child does not restart. Its count of kills begins with the first.
        expr: >-
          max by (app) ((increase(ennead_app_restarts_total[15m]) > 0) * on (instance, pod) group_left ennead_app_out_of_memory)
          or max by (app) (ennead_app_memory_kills_total
          unless ennead_app_memory_kills_total == last_over_time(ennead_app_memory_kills_total[1h] offset 15m))
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a replica of {{ $labels.app }} exceeded its memory limit, and a process was killed"
          runbook: "raise `memory_mib` of [apps.{{ $labels.app }}], then `ennead deploy {{ $labels.app }}`"
      - alert: AppEvicted
        # Its successor is another pod, so no restart is counted.
        expr: count by (app) (max by (app, pod) (ennead_app_evicted) unless max by (app, pod) (last_over_time(ennead_app_evicted[1h] offset 15m)))
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a replica of {{ $labels.app }} was stopped, because it or its node ran out of disk or memory"
          runbook: "`ennead kubectl describe pods -l app={{ $labels.app }}` says which; `disk_gib` of [apps.{{ $labels.app }}] is its own limit"
      - alert: AppKilled
        expr: time() - max by (app) (ennead_app_killed_seconds) < 900
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a replica of {{ $labels.app }} was killed before it had finished its work"
          runbook: "`ennead logs {{ $labels.app }} killed` says why; make it exit after SIGTERM, or raise `stop_seconds` of [apps.{{ $labels.app }}]"
      - alert: AppRunFailed
        expr: max by (app) (ennead_app_run_failed) == 1
        for: 3m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the last scheduled run of {{ $labels.app }} failed"
          runbook: "`ennead logs {{ $labels.app }}` says why; the next run ends this alert if it succeeds"
      - alert: AppRunsSkipped
        # Kubernetes forgets the event after an hour, and a run may last a day.
        expr: >-
          max by (app, run) (ennead_app_run_started_seconds)
          < on (app) group_left max by (app) (max_over_time(ennead_app_run_skipped_seconds[1d]))
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "scheduled runs of {{ $labels.app }} are skipped, because an earlier one has not ended"
          runbook: "`ennead app list` shows since when, and `ennead logs {{ $labels.app }}` what it does; `ennead kubectl delete job {{ $labels.run }}` ends it"
      - alert: AppErrors
        # More than one of 20 requests, and more than 6 in five minutes. Requests from before its first deploy do not count.
        expr: >-
          label_replace(sum by (proxy) (rate(haproxy_backend_http_responses_total{proxy=~"route_.*", code="5xx"}[5m])) > 0.02
          and sum by (proxy) (rate(haproxy_backend_http_responses_total{proxy=~"route_.*", code="5xx"}[5m]))
          / sum by (proxy) (rate(haproxy_backend_http_responses_total[5m])) > 0.05
          and on (proxy) (max_over_time(haproxy_backend_active_servers[1d] offset 5m) > 0 or ALERTS{alertname="AppErrors"}
          or label_replace(ennead_app_replicas offset 15m, "proxy", "route_$1", "app", "(.*)")), "app", "$1", "proxy", "route_(.*)")
        for: 1m
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "more than 5 % of the responses of {{ $labels.app }} are errors"
          runbook: "`ennead logs {{ $labels.app }} --level error` says why; `ennead app rollback {{ $labels.app }}` returns to the last version that served requests"
      - alert: AppSlow
        # Some applications are always slow, so this compares with the last day.
        expr: >-
          label_replace(max by (proxy) (haproxy_backend_response_time_average_seconds{proxy=~"route_.*"}) > 1
          and max by (proxy) (haproxy_backend_response_time_average_seconds{proxy=~"route_.*"})
          > 3 * max by (proxy) (avg_over_time(haproxy_backend_response_time_average_seconds[1d] offset 1h)), "app", "$1", "proxy", "route_(.*)")
        for: 10m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.app }} takes {{ $value | humanizeDuration }} to answer, three times as long as usual"
          runbook: "`ennead app list` shows its requests; `ennead status` shows whether the database or a node is unhealthy"
      - alert: RealtimeLate
        # Each failover interrupts it once.
        expr: >-
          max by (app) (realtime_lag_seconds{job="applications", app="supabase-realtime"}) > 5
          or max by (app) (increase(realtime_interruptions_total{job="applications", app="supabase-realtime"}[15m])) > 3
        for: 3m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Realtime delivers changes late, not at all, or with many gaps"
          runbook: "`ennead logs supabase-realtime` says why; look for slow policies on published tables, and for long transactions"
      - alert: RealtimeSplit
        expr: max by (app) (realtime_unreachable_replicas{job="applications", app="supabase-realtime"}) > 0
        for: 3m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "replicas of Realtime cannot reach each other, so broadcasts miss some clients"
          runbook: "`ennead logs supabase-realtime` names the replica; `ennead node check-network` tests the network between workers"

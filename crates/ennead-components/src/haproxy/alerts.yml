# Rules of Prometheus about the public load balancers. docs/guide/runbooks.md says what to do for each.
groups:
  - name: haproxy
    rules:
      - alert: EntryFull
        # The limit of the process is the lower one if the system allows few open files.
        expr: |
          max by (instance) (haproxy_frontend_current_sessions{proxy="web"} / haproxy_frontend_limit_sessions
            or haproxy_process_current_connections{job="haproxy-public"} / haproxy_process_max_connections) > 0.8
        for: 1m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "users have {{ $value | humanizePercentage }} of the connections that {{ $labels.instance }} can take"
          runbook: "use a server type with more memory, or raise `connections_max` of [components.haproxy]"
      - alert: UsersRefused
        expr: |
          sum by (instance) (rate(haproxy_frontend_requests_denied_total{proxy="web"}[2m])
            + rate(haproxy_frontend_denied_connections_total[2m]) + rate(haproxy_frontend_denied_sessions_total[2m])) > 0
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps refusing an address that is over its limits"
          runbook: "`ennead logs status:429` shows whose requests; list a proxy in `proxies`, or raise `requests_max` or `connections_max`"
      - alert: EntryCrashed
        expr: increase(node_systemd_service_restart_total{name="haproxy-public.service"}[15m]) > 0
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the public HAProxy on {{ $labels.instance }} has crashed or run out of memory, and users lost their connections"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u haproxy-public -p warning` shows why"
      - alert: AppUnusable
        # Load balancers leave out the worst address, so that one stranger cannot raise it.
        expr: max by (app) (label_replace(ennead_route_fails, "app", "$1", "proxy", "route_(.*)")) == 1
        for: 20s
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "most requests to {{ $labels.app }} fail, or visitors give up waiting for them"
          runbook: "`ennead status` names a session that blocks others; `ennead logs {{ $labels.app }} --level error` shows its errors"

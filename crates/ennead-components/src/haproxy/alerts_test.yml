# Run by `promtool test rules`: each rule fires for a1 and does not for a2.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 30s
    input_series:
      - { series: 'haproxy_frontend_current_sessions{proxy="web", instance="a1"}', values: "810x30" }
      - { series: 'haproxy_frontend_current_sessions{proxy="web", instance="a2"}', values: "790x30" }
      - { series: 'haproxy_frontend_limit_sessions{proxy="web", instance="a1"}', values: "1000x30" }
      - { series: 'haproxy_frontend_limit_sessions{proxy="web", instance="a2"}', values: "1000x30" }
      - { series: 'haproxy_frontend_requests_denied_total{proxy="web", instance="a1"}', values: "0x30" }
      - { series: 'haproxy_frontend_requests_denied_total{proxy="web", instance="a2"}', values: "0x16 5000x14" }
      - { series: 'haproxy_frontend_denied_connections_total{proxy="web", instance="a1"}', values: "0+5x30" }
      - { series: 'haproxy_frontend_denied_connections_total{proxy="web", instance="a2"}', values: "0x30" }
      - { series: 'haproxy_frontend_denied_sessions_total{proxy="web", instance="a1"}', values: "0x30" }
      - { series: 'haproxy_frontend_denied_sessions_total{proxy="web", instance="a2"}', values: "0x30" }
      - { series: 'node_systemd_service_restart_total{name="haproxy-public.service", instance="a1"}', values: "0x10 1x20" }
      - { series: 'node_systemd_service_restart_total{name="haproxy-public.service", instance="a2"}', values: "1x30" }
    promql_expr_test:
      - expr: ALERTS{alertname="EntryFull", alertstate="firing"}
        eval_time: 9m
        exp_samples: [{ labels: 'ALERTS{alertname="EntryFull", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="UsersRefused", alertstate="firing"}
        eval_time: 9m
        exp_samples: [{ labels: 'ALERTS{alertname="UsersRefused", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="EntryCrashed", alertstate="firing"}
        eval_time: 9m
        exp_samples: [{ labels: 'ALERTS{alertname="EntryCrashed", alertstate="firing", instance="a1", name="haproxy-public.service", severity="warning"}', value: 1 }]
  - name: one load balancer is enough to show that most visitors fail
    interval: 15s
    input_series:
      - { series: 'ennead_route_fails{proxy="route_shop", instance="a1"}', values: "0 1x10" }
      - { series: 'ennead_route_fails{proxy="route_shop", instance="a2"}', values: "0x11" }
      - { series: 'ennead_route_fails{proxy="route_blog", instance="a1"}', values: "0x11" }
    promql_expr_test:
      - expr: ALERTS{alertname="AppUnusable", alertstate="firing"}
        eval_time: 1m
        exp_samples: [{ labels: 'ALERTS{alertname="AppUnusable", alertstate="firing", app="shop", severity="critical"}', value: 1 }]

# Run by `promtool test rules`: the API server a1 fails a request each second, a2 one in a while.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - { series: 'apiserver_request_total{instance="a1",code="500"}', values: "0+15x40" }
      - { series: 'apiserver_request_total{instance="a2",code="500"}', values: "0+1x40" }
      - { series: 'apiserver_request_total{instance="a2",code="200"}', values: "0+90x40" }
    promql_expr_test:
      - expr: ALERTS{alertname="KubernetesApiErrors", alertstate="firing"}
        eval_time: 5m
        exp_samples: [{ labels: 'ALERTS{alertname="KubernetesApiErrors", alertstate="firing", instance="a1", severity="warning"}', value: 1 }]
  # Shop has lost all replicas, blog one of two; mail needs too much memory, and the last run of report failed.
  - interval: 2m
    input_series:
      - { series: 'ennead_app_replicas{app="shop", instance="a1"}', values: "2x20" }
      - { series: 'ennead_app_replicas_available{app="shop", instance="a1"}', values: "2x4 0x20" }
      - { series: 'ennead_app_replicas{app="blog", instance="a1"}', values: "2x20" }
      - { series: 'ennead_app_replicas_available{app="blog", instance="a1"}', values: "2x4 1x20" }
      - { series: 'ennead_app_restarts_total{app="mail", pod="mail-1", instance="a1"}', values: "0x4 1 2 3 4 5x10" }
      - { series: 'ennead_app_out_of_memory{app="mail", pod="mail-1", instance="a1"}', values: "_x4 1x15" }
      - { series: 'ennead_app_restarts_total{app="blog", pod="blog-1", instance="a1"}', values: "1x20" }
      - { series: 'ennead_app_run_failed{app="report", instance="a1"}', values: "0x4 1x15" }
    promql_expr_test:
      - expr: ALERTS{alertname="AppDown", alertstate="firing"}
        eval_time: 20m
        exp_samples: [{ labels: 'ALERTS{alertname="AppDown", alertstate="firing", app="shop", severity="critical"}', value: 1 }]
      - expr: ALERTS{alertname="AppReplicasMissing", alertstate="firing"}
        eval_time: 30m
        exp_samples: [{ labels: 'ALERTS{alertname="AppReplicasMissing", alertstate="firing", app="blog", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="AppRestarts", alertstate="firing"}
        eval_time: 20m
        exp_samples: [{ labels: 'ALERTS{alertname="AppRestarts", alertstate="firing", app="mail", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="AppOutOfMemory", alertstate="firing"}
        eval_time: 20m
        exp_samples: [{ labels: 'ALERTS{alertname="AppOutOfMemory", alertstate="firing", app="mail", severity="warning"}', value: 1 }]
      - expr: ALERTS{alertname="AppRunFailed", alertstate="firing"}
        eval_time: 20m
        exp_samples: [{ labels: 'ALERTS{alertname="AppRunFailed", alertstate="firing", app="report", severity="warning"}', value: 1 }]
  # A replica of shop loses a child, and another after half an hour.
  - interval: 2m
    input_series:
      - { series: 'ennead_app_memory_kills_total{app="shop", container="c1", instance="a1"}', values: "_ 1x14 2x5" }
    promql_expr_test:
      - expr: count(ALERTS{alertname="AppOutOfMemory", alertstate="firing", app="shop"})
        eval_time: 4m
        exp_samples: [{ labels: '{}', value: 1 }]
      - expr: count(ALERTS{alertname="AppOutOfMemory", alertstate="firing", app="shop"})
        eval_time: 25m
        exp_samples: []
      - expr: count(ALERTS{alertname="AppOutOfMemory", alertstate="firing", app="shop"})
        eval_time: 35m
        exp_samples: [{ labels: '{}', value: 1 }]
  # Shop fails one request in ten and has become slow; blog fails one in a hundred and has always been slow. Wiki was never deployed.
  - interval: 1m
    input_series:
      - { series: 'haproxy_backend_http_responses_total{proxy="route_shop", code="5xx", instance="a1"}', values: "0+60x200" }
      - { series: 'haproxy_backend_http_responses_total{proxy="route_shop", code="2xx", instance="a1"}', values: "0+540x200" }
      - { series: 'haproxy_backend_http_responses_total{proxy="route_blog", code="5xx", instance="a1"}', values: "0+6x200" }
      - { series: 'haproxy_backend_http_responses_total{proxy="route_blog", code="2xx", instance="a1"}', values: "0+594x200" }
      - { series: 'haproxy_backend_http_responses_total{proxy="route_wiki", code="5xx", instance="a1"}', values: "0+60x200" }
      - { series: 'haproxy_backend_active_servers{proxy="route_wiki", instance="a1"}', values: "0x200" }
      - { series: 'haproxy_backend_active_servers{proxy="route_shop", instance="a1"}', values: "2x200" }
      - { series: 'haproxy_backend_active_servers{proxy="route_blog", instance="a1"}', values: "2x200" }
      - { series: 'haproxy_backend_response_time_average_seconds{proxy="route_shop", instance="a1"}', values: "0.1x150 2x50" }
      - { series: 'haproxy_backend_response_time_average_seconds{proxy="route_blog", instance="a1"}', values: "2x200" }
    promql_expr_test:
      - expr: ALERTS{alertname="AppErrors", alertstate="firing"}
        eval_time: 20m
        exp_samples: [{ labels: 'ALERTS{alertname="AppErrors", alertstate="firing", app="shop", proxy="route_shop", severity="critical"}', value: 1 }]
      - expr: ALERTS{alertname="AppSlow", alertstate="firing"}
        eval_time: 180m
        exp_samples: [{ labels: 'ALERTS{alertname="AppSlow", alertstate="firing", app="shop", proxy="route_shop", severity="warning"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'ennead_app_evicted{app="shop", pod="shop-1"}', values: "1x30" }
    alert_rule_test:
      - { alertname: AppEvicted, eval_time: 20m, exp_alerts: [] }
    promql_expr_test:
      - expr: ALERTS{alertname="AppEvicted"}
        eval_time: 1m
        exp_samples: [{ labels: 'ALERTS{alertname="AppEvicted", alertstate="firing", app="shop", severity="warning"}', value: 1 }]
  # A run of stuck hangs, and its event expires. Late's run ends soon after the next was due. The long run of nightly is within its schedule.
  - interval: 1m
    input_series:
      - { series: 'ennead_app_run_started_seconds{app="stuck", run="stuck-1"}', values: "0x100" }
      - { series: 'ennead_app_run_skipped_seconds{app="stuck", event="a"}', values: "_x2 120x60 stale" }
      - { series: 'ennead_app_run_started_seconds{app="late", run="late-1"}', values: "0x4 stale" }
      - { series: 'ennead_app_run_started_seconds{app="late", run="late-2"}', values: "_x5 300x95" }
      - { series: 'ennead_app_run_skipped_seconds{app="late", event="b"}', values: "_x2 120x60 stale" }
      - { series: 'ennead_app_run_started_seconds{app="nightly", run="nightly-1"}', values: "0x100" }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples: &stuck [{ labels: 'ALERTS{alertname="AppRunsSkipped", alertstate="firing", app="stuck", run="stuck-1", severity="warning"}', value: 1 }]
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 90m, exp_samples: *stuck }
  # One failover, and later a lasting delay. Another application claims to be cut off from the start.
  - interval: 1m
    input_series:
      - { series: 'realtime_lag_seconds{job="applications", app="supabase-realtime"}', values: "0x5 9 0x14 9x10" }
      - { series: 'realtime_interruptions_total{job="applications", app="supabase-realtime"}', values: "0x5 1x25" }
      - { series: 'realtime_unreachable_replicas{job="applications", app="supabase-realtime"}', values: "0x20 1x10" }
      - { series: 'realtime_unreachable_replicas{job="applications", app="shop"}', values: "1x30" }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 12m, exp_samples: [] }
      - expr: ALERTS{alertstate="firing"}
        eval_time: 28m
        exp_samples:
          - { labels: 'ALERTS{alertname="RealtimeLate", alertstate="firing", app="supabase-realtime", severity="warning"}', value: 1 }
          - { labels: 'ALERTS{alertname="RealtimeSplit", alertstate="firing", app="supabase-realtime", severity="warning"}', value: 1 }
  # A replica of agent was killed five minutes ago, one of shop long before.
  - interval: 1m
    input_series:
      - { series: 'ennead_app_killed_seconds{app="agent", instance="a1"}', values: "_x15 900x5" }
      - { series: 'ennead_app_killed_seconds{app="shop", instance="a1"}', values: "0x20" }
    promql_expr_test:
      - expr: ALERTS{alertname="AppKilled", alertstate="firing"}
        eval_time: 20m
        exp_samples: [{ labels: 'ALERTS{alertname="AppKilled", alertstate="firing", app="agent", severity="warning"}', value: 1 }]

# The node "kafka" has no ottla_build_info, so the rules must record nothing for it.
rule_files: [../../../packaging/helm/ottla/files/rules.yaml]
tests:
  - interval: 15s
    input_series:
      - {series: 'ottla_build_info{instance="ottla"}', values: 1+0x60}
      - {series: 'process_cpu_seconds_total{instance="ottla"}', values: 0+15x60}
      - {series: 'go_sched_gomaxprocs_threads{instance="ottla"}', values: 4+0x60}
      - {series: 'kafka_server_brokertopicmetrics_bytesin_total{instance="ottla"}', values: 7+0x60}
      - {series: 'kafka_server_brokertopicmetrics_bytesin_total{instance="kafka"}', values: 7+0x60}
      - {series: 'kafka_consumergroup_lag{instance="ottla",consumergroup="g"}', values: 5+0x60}
      - {series: 'kafka_consumergroup_group_lag_seconds{instance="ottla",group="g"}', values: 2+0x60}
      - {series: 'kafka_server_replicamanager_isrshrinks_total{instance="ottla"}', values: &once 0+0x19 1+0x40}
      - {series: 'kafka_server_replicamanager_isrexpands_total{instance="ottla"}', values: *once}
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{instance="ottla"}', values: *once}
    promql_expr_test:
      - {expr: 'count({instance="kafka"})', eval_time: 5m, exp_samples: [{value: 1}]}
      - {expr: 'count({__name__=~".*idle_percent"} == 0.75)', eval_time: 5m, exp_samples: [{value: 2}]}
      - {expr: 'count({__name__=~".*conversions.*"} == 0)', eval_time: 5m, exp_samples: [{value: 4}]}
      - {expr: 'sum(kafka_server_brokertopicmetrics_bytesinpersec)', eval_time: 5m, exp_samples: [{value: 7}]}
      - {expr: 'sum(kafka_consumergroup_uncommitted_offsets{consumergroup="g"})', eval_time: 5m, exp_samples: [{value: 5}]}
      - {expr: 'sum(kafka_consumer_lag_millis{consumergroup="g"})', eval_time: 5m, exp_samples: [{value: 2000}]}
      # The rates return to 0 after an event, so that alerts on them end.
      - {expr: &rates 'count({__name__=~".*(shrinks|expands|elections)persec"} > 0)', eval_time: 6m, exp_samples: [{value: 3}]}
      - {expr: *rates, eval_time: 11m}

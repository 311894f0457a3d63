# The node "kafka" has no ottla_build_info, so the rules must record nothing for it.
rule_files: [../../../packaging/helm/ottla/files/rules-confluent.yaml]
tests:
  - interval: 15s
    input_series:
      - {series: 'ottla_build_info{instance="ottla"}', values: 1+0x20}
      - {series: 'process_cpu_seconds_total{instance="ottla"}', values: 0+15x20}
      - {series: 'go_sched_gomaxprocs_threads{instance="ottla"}', values: 4+0x20}
      - {series: 'kafka_server_brokertopicmetrics_bytesin_total{instance="ottla"}', values: 7+0x20}
      - {series: 'kafka_server_brokertopicmetrics_bytesin_total{instance="kafka"}', values: 7+0x20}
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{instance="ottla"}', values: 2+0x20}
      - {series: 'kafka_server_replicafetchermanager_maxlag{instance="ottla"}', values: 9+0x20}
      - {series: 'kafka_network_requestmetrics_errors_total{instance="ottla"}', values: 1+0x20}
      - {series: 'kafka_network_requestmetrics_errors_total{instance="ottla",error="NOT_COORDINATOR"}', values: 3+0x20}
    promql_expr_test:
      - {expr: 'count({instance="kafka"})', eval_time: 5m, exp_samples: [{value: 1}]}
      - {expr: 'count({__name__=~".*idlepercent.*"} == 0.75)', eval_time: 5m, exp_samples: [{value: 3}]}
      - {expr: 'count({__name__=~".*conversionspersec"} == 0)', eval_time: 5m, exp_samples: [{value: 2}]}
      - {expr: 'sum(kafka_server_brokertopicmetrics_bytesinpersec)', eval_time: 5m, exp_samples: [{value: 7}]}
      - {expr: 'sum(kafka_controller_controllerstats_uncleanleaderelectionspersec)', eval_time: 5m, exp_samples: [{value: 2}]}
      - {expr: 'sum(kafka_server_replicafetchermanager_maxlag{clientid="Replica"})', eval_time: 5m, exp_samples: [{value: 9}]}
      - {expr: 'sum(kafka_network_requestmetrics_errorspersec)', eval_time: 5m, exp_samples: [{value: 3}]}

# The series that Confluent's dashboards and alerts read under other names than Ottla has.
# Do not load this file beside rules.yaml or Grafana's Kafka mixin. They take three of the counts that end in
# "persec" for rates, so the mixin's alerts would fire from the first event until the node restarts.
# Expressions are repeated, because Prometheus takes a YAML alias for the name of a metric.
groups:
  - name: ottla-confluent-names
    rules:
      - record: kafka_server_brokertopicmetrics_bytesinpersec
        expr: kafka_server_brokertopicmetrics_bytesin_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_bytesoutpersec
        expr: kafka_server_brokertopicmetrics_bytesout_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_messagesinpersec
        expr: kafka_server_brokertopicmetrics_messagesin_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_totalproducerequestspersec
        expr: kafka_server_brokertopicmetrics_totalproducerequests_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_totalfetchrequestspersec
        expr: kafka_server_brokertopicmetrics_totalfetchrequests_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_failedproducerequestspersec
        expr: kafka_server_brokertopicmetrics_failedproducerequests_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_failedfetchrequestspersec
        expr: kafka_server_brokertopicmetrics_failedfetchrequests_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_replicationbytesinpersec
        expr: kafka_server_brokertopicmetrics_replicationbytesin_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_replicationbytesoutpersec
        expr: kafka_server_brokertopicmetrics_replicationbytesout_total and on (job, instance) ottla_build_info
      - record: kafka_server_replicamanager_isrshrinkspersec
        expr: kafka_server_replicamanager_isrshrinks_total and on (job, instance) ottla_build_info
      - record: kafka_server_replicamanager_isrexpandspersec
        expr: kafka_server_replicamanager_isrexpands_total and on (job, instance) ottla_build_info
      - record: kafka_controller_controllerstats_uncleanleaderelectionspersec
        expr: kafka_controller_controllerstats_uncleanleaderelections_total and on (job, instance) ottla_build_info
      - record: kafka_network_requestmetrics_requestspersec
        expr: kafka_network_requestmetrics_requests_total and on (job, instance) ottla_build_info
      - record: kafka_network_requestmetrics_errorspersec
        expr: kafka_network_requestmetrics_errors_total{error!=""} and on (job, instance) ottla_build_info
      - record: kafka_server_raft_metrics_high_watermark
        expr: kafka_server_raftmetrics_high_watermark and on (job, instance) ottla_build_info
      - record: kafka_server_raft_metrics_current_leader
        expr: kafka_server_raftmetrics_current_leader and on (job, instance) ottla_build_info
      - record: kafka_server_raft_metrics_current_epoch
        expr: kafka_server_raftmetrics_current_epoch and on (job, instance) ottla_build_info
      - record: kafka_server_raft_metrics_election_latency_max
        expr: kafka_server_raftmetrics_election_latency_max and on (job, instance) ottla_build_info
      - record: kafka_server_raft_metrics_append_records_rate
        expr: kafka_server_raftmetrics_append_records_rate and on (job, instance) ottla_build_info
      - record: kafka_server_raft_metrics_fetch_records_rate
        expr: kafka_server_raftmetrics_fetch_records_rate and on (job, instance) ottla_build_info
      - record: kafka_server_raft_metrics_commit_latency_avg
        expr: kafka_server_raftmetrics_commit_latency_avg and on (job, instance) ottla_build_info
      - record: kafka_server_socketservermetrics_connection_count
        expr: kafka_server_socket_server_metrics_connection_count and on (job, instance) ottla_build_info
      - record: kafka_server_replicafetchermanager_maxlag
        expr: kafka_server_replicafetchermanager_maxlag{clientid=""} and on (job, instance) ottla_build_info
        labels: {clientid: Replica}
      # Ottla has no pools of threads. All its processors read the network and handle requests.
      - record: kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_total
        expr: clamp_min(1 - rate(process_cpu_seconds_total[1m]) / go_sched_gomaxprocs_threads, 0) and on (job, instance) ottla_build_info
      - record: kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_oneminuterate
        expr: clamp_min(1 - rate(process_cpu_seconds_total[1m]) / go_sched_gomaxprocs_threads, 0) and on (job, instance) ottla_build_info
      - record: kafka_network_socketserver_networkprocessoravgidlepercent
        expr: clamp_min(1 - rate(process_cpu_seconds_total[1m]) / go_sched_gomaxprocs_threads, 0) and on (job, instance) ottla_build_info
      # Ottla converts no records.
      - record: kafka_server_brokertopicmetrics_producemessageconversionspersec
        expr: 0 * kafka_server_brokertopicmetrics_bytesin_total{topic=""} and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_fetchmessageconversionspersec
        expr: 0 * kafka_server_brokertopicmetrics_bytesin_total{topic=""} and on (job, instance) ottla_build_info

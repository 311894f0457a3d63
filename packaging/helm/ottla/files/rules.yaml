# The series that Strimzi's dashboards and Grafana's Kafka mixin read under other names than Ottla has.
# Only Ottla's nodes have ottla_build_info, so the rules leave Apache Kafka's brokers alone.
# Expressions are repeated, because Prometheus takes a YAML alias for the name of a metric.
groups:
  - name: ottla-names
    rules:
      - record: kafka_exporter_build_info
        expr: ottla_build_info
      - record: kafka_consumer_lag_millis
        expr: 1000 * label_replace(kafka_consumergroup_group_lag_seconds, "consumergroup", "$1", "group", "(.*)") and on (job, instance) ottla_build_info
      - record: kafka_consumergroup_uncommitted_offsets
        expr: kafka_consumergroup_lag and on (job, instance) ottla_build_info
      # The mixin reads these three as counts.
      - record: kafka_server_brokertopicmetrics_bytesinpersec
        expr: kafka_server_brokertopicmetrics_bytesin_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_bytesoutpersec
        expr: kafka_server_brokertopicmetrics_bytesout_total and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_messagesinpersec
        expr: kafka_server_brokertopicmetrics_messagesin_total and on (job, instance) ottla_build_info
      # It reads these three as rates, and alerts while they are not 0.
      - record: kafka_server_replicamanager_isrshrinkspersec
        expr: rate(kafka_server_replicamanager_isrshrinks_total[5m]) and on (job, instance) ottla_build_info
      - record: kafka_server_replicamanager_isrexpandspersec
        expr: rate(kafka_server_replicamanager_isrexpands_total[5m]) and on (job, instance) ottla_build_info
      - record: kafka_controller_controllerstats_uncleanleaderelectionspersec
        expr: rate(kafka_controller_controllerstats_uncleanleaderelections_total[5m]) and on (job, instance) ottla_build_info
      # Ottla has no pools of threads. All its processors read the network and handle requests.
      - record: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent
        expr: clamp_min(1 - rate(process_cpu_seconds_total[1m]) / go_sched_gomaxprocs_threads, 0) and on (job, instance) ottla_build_info
      - record: kafka_network_socketserver_networkprocessoravgidle_percent
        expr: clamp_min(1 - rate(process_cpu_seconds_total[1m]) / go_sched_gomaxprocs_threads, 0) and on (job, instance) ottla_build_info
      # Ottla converts no records.
      - record: kafka_server_brokertopicmetrics_producemessageconversions_total
        expr: 0 * kafka_server_brokertopicmetrics_bytesin_total{topic=""} and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_fetchmessageconversions_total
        expr: 0 * kafka_server_brokertopicmetrics_bytesin_total{topic=""} and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_producemessageconversionspersec
        expr: 0 * kafka_server_brokertopicmetrics_bytesin_total{topic=""} and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_fetchmessageconversionspersec
        expr: 0 * kafka_server_brokertopicmetrics_bytesin_total{topic=""} and on (job, instance) ottla_build_info

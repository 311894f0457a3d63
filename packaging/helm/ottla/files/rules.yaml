# The series that Strimzi's dashboards and Grafana's Kafka mixin read under other names than Ottla has.
# Only Ottla's nodes have ottla_build_info, so the rules leave Apache Kafka's brokers alone.
groups:
  - name: ottla-names
    rules:
      - record: kafka_exporter_build_info
        expr: ottla_build_info
      - record: kafka_consumer_lag_millis
        expr: 1000 * label_replace(kafka_consumergroup_group_lag_seconds, "consumergroup", "$1", "group", "(.*)") and on (job, instance) ottla_build_info
      # Ottla has no pools of threads. All its processors read the network and handle requests.
      - record: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent
        expr: &idle clamp_min(1 - rate(process_cpu_seconds_total[1m]) / go_sched_gomaxprocs_threads, 0) and on (job, instance) ottla_build_info
      - record: kafka_network_socketserver_networkprocessoravgidle_percent
        expr: *idle
      # Ottla converts no records.
      - record: kafka_server_brokertopicmetrics_producemessageconversions_total
        expr: &none 0 * kafka_server_brokertopicmetrics_bytesin_total{topic=""} and on (job, instance) ottla_build_info
      - record: kafka_server_brokertopicmetrics_fetchmessageconversions_total
        expr: *none

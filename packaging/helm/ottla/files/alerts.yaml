# Each cluster is one job of Prometheus, whose name begins with "ottla".
groups:
  - name: ottla
    rules:
      - alert: OttlaNodeDown
        expr: up{job=~"ottla.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: Start the node. If it runs, check the login and certificate of the scrape.
      - alert: OttlaNoActiveController
        expr: (sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job=~"ottla.*"}) or 0 * count by (job) (up{job=~"ottla.*"})) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} does not have exactly one active controller."
          description: Start the voters. If most are lost for good, see 'ottla quorum recover'.
      - alert: OttlaVoterMissing
        expr: max by (job) (kafka_server_raftmetrics_number_of_voters{job=~"ottla.*"}) % 2 == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has an even number of voters."
          description: A controller has not joined again. Its /readyz says why.
      - alert: OttlaOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{job=~"ottla.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions of {{ $labels.job }} have no leader."
          description: Start their brokers. The last resort is 'ottla cluster elect --unclean'.
      - alert: OttlaUnderMinISR
        expr: kafka_server_replicamanager_underminisrpartitioncount{job=~"ottla.*"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions on {{ $labels.instance }} refuse acks=all."
          description: Start the brokers that 'ottla cluster health' names.
      - alert: OttlaUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions{job=~"ottla.*"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Followers of {{ $labels.instance }} are down or slow."
          description: Pause maintenance. Check their disks and network.
      - alert: OttlaLogDirOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount{job=~"ottla.*"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A disk of {{ $labels.instance }} has failed."
          description: Replace the disk.
      - alert: OttlaDiskAlmostFull
        expr: ottla_log_dir_free_bytes{job=~"ottla.*"} / ottla_log_dir_total_bytes{job=~"ottla.*"} < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A disk of {{ $labels.instance }} has less than 15% free."
          description: Lower retention, enlarge the disk, or add a broker.
      - alert: OttlaInodesAlmostUsedUp
        expr: ottla_log_dir_free_inodes{job=~"ottla.*"} / ottla_log_dir_total_inodes{job=~"ottla.*"} < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A disk of {{ $labels.instance }} has less than 15% of its inodes free."
          description: Delete other files on it, raise segment.bytes and segment.ms, or enlarge it.
      - alert: OttlaConnectionsAlmostUsedUp
        expr: ottla_connections_used_ratio{job=~"ottla.*"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90% of its connections."
          description: Stop the client that leaks them, which the console lists. Or raise max.connections and the limit of open files.
      - alert: OttlaDamagedPartitions
        expr: ottla_log_damaged_partitions{job=~"ottla.*"} > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "No replica has repaired the damage on {{ $labels.instance }}."
          description: The log names file and offsets. Start the other replicas, and check the disk.
      - alert: OttlaMetadataDiverged
        expr: ottla_metadata_diverged{job=~"ottla.*"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The metadata of {{ $labels.instance }} differs from that of another voter."
          description: Keep a copy of the voter that differs from both others, and start it without its metadata folder.
      - alert: OttlaLateTransactions
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount{job=~"ottla.*"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} holds consumers back."
          description: Find it with 'ottla txn'.
      - alert: OttlaCertificateExpires
        expr: ottla_certificate_expiry_timestamp_seconds{job=~"ottla.*"} - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} ends within 14 days."
          description: Replace its file. The node needs no restart.
      - alert: OttlaConsumerGroupBehind
        # A group that replays old records is behind on purpose, for as long as its lag shrinks.
        expr: >-
          max by (job, group) (kafka_consumergroup_group_max_lag_seconds{job=~"ottla.*"}) > 86400
          unless max by (job, group) (kafka_consumergroup_group_max_lag{job=~"ottla.*"})
          < max by (job, group) (kafka_consumergroup_group_max_lag{job=~"ottla.*"} offset 5m)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is more than a day behind."
          description: Add consumers, or raise retention.ms before it misses records. Delete the group if it is unused.
      - alert: OttlaConsumerGroupStuck
        # A new coordinator needs up to 15 minutes to see it again. Meanwhile the first unread record keeps growing older.
        expr: >-
          max by (job, group) (ottla_group_diagnosis{job=~"ottla.*",code=~"stuck|open_transaction"}) > 0
          or max by (job, group) (max_over_time(ottla_group_diagnosis{job=~"ottla.*",code="stuck"}[1h]))
          and max by (job, group) (max_over_time(kafka_consumergroup_group_max_lag_seconds{job=~"ottla.*"}[2m]))
          - max by (job, group) (max_over_time(kafka_consumergroup_group_max_lag_seconds{job=~"ottla.*"}[2m] offset 5m)) >= 240
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has members, but does not move on in a partition."
          description: Run 'ottla group lag' for the group. It names the partition, the member and the record.
      - alert: OttlaConsumerGroupNeverCommits
        expr: max by (job, group) (ottla_group_diagnosis{job=~"ottla.*",code="no_commits"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has members and unread records, but has not committed an offset."
          description: It may be stuck, and lose records to retention. Run 'ottla group lag' for the group.
      - alert: OttlaConsumerGroupRebalancing
        expr: max by (job, group) (ottla_group_diagnosis{job=~"ottla.*",code=~"rebalancing|slow_poll"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} keeps rebalancing."
          description: Run 'ottla group describe' for the group. It names the member and the reason.
      - alert: OttlaConsumerGroupNearRetention
        expr: max by (job, group) (ottla_group_diagnosis{job=~"ottla.*",code="retention_near"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} is about to lose records that it has not read."
          description: Run 'ottla group lag' for the group, and raise the retention that it names. Delete the group if it is unused.
      - alert: OttlaShareGroupDropsRecords
        expr: max by (job, group) (ottla_group_diagnosis{job=~"ottla.*",code="records_dropped"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has dropped records after their last delivery."
          description: Run 'ottla group lag' for the group, which names a record. Give the group a dead-letter topic to keep them.
      - alert: OttlaConsumerGroupFallsBehind
        expr: max by (job, group) (ottla_group_diagnosis{job=~"ottla.*",code=~"falling_behind|hot_partition"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The lag of group {{ $labels.group }} has been growing for an hour."
          description: Run 'ottla group lag' for the group. It says whether more consumers would help.
      - alert: OttlaConsumerGroupInTrouble
        # The codes that are left out have their own alerts, except denied, which anybody can cause.
        expr: >-
          max by (job, group, code) (ottla_group_diagnosis{job=~"ottla.*",
          code!~"stuck|open_transaction|no_commits|rebalancing|slow_poll|retention_near|records_dropped|falling_behind|hot_partition|denied"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has the diagnosis {{ $labels.code }}."
          description: Run 'ottla group lag' for the group. Delete the group if it is unused.
      - alert: OttlaMetricsOmitted
        expr: max by (job, kind) (ottla_metrics_omitted{job=~"ottla.*"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The metrics of {{ $labels.job }} leave out some {{ $labels.kind }}, so alerts on those cannot fire."
          description: For group_lags, run 'ottla cluster health' and 'ottla group lag'. For the other kinds, raise ottla.metrics.partitions.max or ottla.memory.max, or silence that kind.
      - alert: OttlaBucketWarnings
        # One alert for each code.
        expr: ottla_health_findings{job=~"ottla.*",scope="bucket"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }} about tiering, backup or a restore."
          description: Run 'ottla cluster health' and 'ottla bucket check'.
      - alert: OttlaNoWholeRestorePoint
        expr: ottla_backup_whole_point_age_seconds{job=~"ottla.*"} > 900
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No restore point of the last 15 minutes is known to be whole."
          description: Run 'ottla cluster health', which names the objects and partitions that it lacks.
      - alert: OttlaBrokerSick
        expr: max by (job, broker, cause) (ottla_broker_sick{job=~"ottla.*"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.broker }} is far worse off than the others: {{ $labels.cause }}."
          description: Run 'ottla cluster health', which names cause and remedy.
      - alert: OttlaMirrorBehind
        expr: max by (job, mirror) (ottla_mirror_lag_seconds{job=~"ottla.*"}) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is more than a minute behind its source."
          description: Run 'ottla mirror status'. Check the link, and the mirror's rate and memory.
      - alert: OttlaMirrorStopped
        expr: sum by (job, mirror) (ottla_mirror_stopped_partitions{job=~"ottla.*"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Mirror {{ $labels.mirror }} does not copy some partitions."
          description: Run 'ottla mirror status', which names cause and remedy.
      - alert: OttlaMirrorProblems
        expr: max by (job, mirror) (ottla_mirror_problems{job=~"ottla.*"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} does not follow all topics, groups or ACLs."
          description: Run 'ottla mirror status', which names cause and remedy.
      - alert: OttlaMirrorPaused
        expr: max by (job, mirror) (ottla_mirror_paused{job=~"ottla.*"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is paused, or has topics that are neither copied nor writable."
          description: Take the next step that 'ottla mirror status' names, before the source deletes records.
      - alert: OttlaMirrorLateWriters
        expr: max by (job, mirror) (ottla_mirror_late_offsets{job=~"ottla.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The source of mirror {{ $labels.mirror }} has records that promoted topics lack."
          description: Both sites are writable. Take the next step that 'ottla mirror status' names.
      - alert: OttlaNodeWarnings
        # One alert for each code.
        expr: ottla_health_findings{job=~"ottla.*",scope="node"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}."
          description: Run 'ottla cluster health', which names cause and remedy.

# Each series is healthy for 20 minutes and then is not. Its alert must wait, and then fire alone.
rule_files: [../../../packaging/helm/ottla/files/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="ottla"}', values: 1+0x19 0+0x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="ottla"}', values: 1+0x19 1+0x20}
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 24m
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaNodeDown"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="ottla"}', values: 1+0x19 0+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m}
      - {expr: *firing, eval_time: 21m, exp_samples: [{labels: '{alertname="OttlaNoActiveController"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'kafka_server_raftmetrics_number_of_voters{job="ottla"}', values: 3+0x19 2+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaVoterMissing"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="ottla"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m}
      - {expr: *firing, eval_time: 21m, exp_samples: [{labels: '{alertname="OttlaOfflinePartitions"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{job="ottla"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m}
      - {expr: *firing, eval_time: 21m, exp_samples: [{labels: '{alertname="OttlaUnderMinISR"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="ottla"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 29m}
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="OttlaUnderReplicated"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{job="ottla"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m}
      - {expr: *firing, eval_time: 21m, exp_samples: [{labels: '{alertname="OttlaLogDirOffline"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_log_dir_free_bytes{job="ottla"}', values: 16+0x19 14+0x20}
      - {series: 'ottla_log_dir_total_bytes{job="ottla"}', values: 100+0x19 100+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaDiskAlmostFull"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_log_dir_free_inodes{job="ottla"}', values: 16+0x19 14+0x20}
      - {series: 'ottla_log_dir_total_inodes{job="ottla"}', values: 100+0x19 100+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaInodesAlmostUsedUp"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_connections_used_ratio{job="ottla"}', values: 0.9+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaConnectionsAlmostUsedUp"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_log_damaged_partitions{job="ottla"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 29m}
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="OttlaDamagedPartitions"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_metadata_diverged{job="ottla"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m}
      - {expr: *firing, eval_time: 21m, exp_samples: [{labels: '{alertname="OttlaMetadataDiverged"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_partitionswithlatetransactionscount{job="ottla"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaLateTransactions"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_certificate_expiry_timestamp_seconds{job="ottla"}', values: 1296000+0x19 1123200+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaCertificateExpires"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'kafka_consumergroup_group_max_lag_seconds{job="ottla"}', values: 86000+0x19 87000+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 34m}
      - {expr: *firing, eval_time: 35m, exp_samples: [{labels: '{alertname="OttlaConsumerGroupBehind"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_health_findings{job="ottla",scope="bucket",code="uploads_failing"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaBucketWarnings"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_backup_whole_point_age_seconds{job="ottla"}', values: 10+0x19 1000+60x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaNoWholeRestorePoint"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_health_findings{job="ottla",scope="node",code="disk_slow"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaNodeWarnings"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_broker_sick{job="ottla", broker="2", cause="slow_disk"}', values: _x20 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 21m}
      - {expr: *firing, eval_time: 22m, exp_samples: [{labels: '{alertname="OttlaBrokerSick"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_mirror_lag_seconds{job="ottla", mirror="standby", topic="orders"}', values: 0+0x19 120+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaMirrorBehind"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_mirror_stopped_partitions{job="ottla", mirror="standby", topic="orders"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 21m}
      - {expr: *firing, eval_time: 22m, exp_samples: [{labels: '{alertname="OttlaMirrorStopped"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_mirror_problems{job="ottla", mirror="standby"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="OttlaMirrorProblems"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_mirror_paused{job="ottla", mirror="standby"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 34m}
      - {expr: *firing, eval_time: 35m, exp_samples: [{labels: '{alertname="OttlaMirrorPaused"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_mirror_late_offsets{job="ottla", mirror="standby"}', values: 0+0x19 3+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m}
      - {expr: *firing, eval_time: 21m, exp_samples: [{labels: '{alertname="OttlaMirrorLateWriters"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_group_diagnosis{job="ottla", group="billing", code="stuck"}', values: 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="OttlaConsumerGroupStuck"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_group_diagnosis{job="ottla", group="billing", code="slow_poll"}', values: 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="OttlaConsumerGroupRebalancing"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_group_diagnosis{job="ottla", group="billing", code="retention_near"}', values: 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="OttlaConsumerGroupNearRetention"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_group_diagnosis{job="ottla", group="billing", code="no_commits"}', values: 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="OttlaConsumerGroupNeverCommits"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_group_diagnosis{job="ottla", group="jobs", code="records_dropped"}', values: 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 0m}
      - {expr: *firing, eval_time: 1m, exp_samples: [{labels: '{alertname="OttlaShareGroupDropsRecords"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_group_diagnosis{job="ottla", group="billing", code="falling_behind"}', values: 1+0x70}
    promql_expr_test:
      - {expr: *firing, eval_time: 59m}
      - {expr: *firing, eval_time: 60m, exp_samples: [{labels: '{alertname="OttlaConsumerGroupFallsBehind"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_group_diagnosis{job="ottla", group="billing", code="unassigned"}', values: 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="OttlaConsumerGroupInTrouble"}', value: 1}]}
  # A replay of old records raises no alert.
  - interval: 1m
    input_series:
      - {series: 'kafka_consumergroup_group_max_lag_seconds{job="ottla", group="replay"}', values: 600000-600x30}
      - {series: 'kafka_consumergroup_group_max_lag{job="ottla", group="replay"}', values: 900000-900x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 25m}
  # A new coordinator needs time to see that a group is stuck. The alert goes on until the group moves.
  - interval: 1m
    input_series:
      - {series: 'ottla_group_diagnosis{job="ottla", instance="a", group="billing", code="stuck"}', values: _x3 1+0x7 stale}
      - {series: 'kafka_consumergroup_group_max_lag_seconds{job="ottla", instance="a", group="billing"}', values: 0+60x10 stale}
      - {series: 'kafka_consumergroup_group_max_lag_seconds{job="ottla", instance="b", group="billing"}', values: _x12 720+60x12 0+0x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 11m, exp_samples: &stuck [{labels: '{alertname="OttlaConsumerGroupStuck"}', value: 1}]}
      - {expr: *firing, eval_time: 17m, exp_samples: *stuck}
      - {expr: *firing, eval_time: 24m, exp_samples: *stuck}
      - {expr: *firing, eval_time: 28m}
  # A new code or a new coordinator does not restart the wait. A group that falls behind has no alert for an hour.
  - interval: 1m
    input_series:
      - {series: 'ottla_group_diagnosis{job="ottla", instance="a", group="billing", code="slow_poll"}', values: 1+0x7 stale}
      - {series: 'ottla_group_diagnosis{job="ottla", instance="b", group="billing", code="rebalancing"}', values: _x8 1+0x12}
      - {series: 'ottla_group_diagnosis{job="ottla", instance="a", group="reports", code="falling_behind"}', values: 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="OttlaConsumerGroupRebalancing"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'ottla_metrics_omitted{job="ottla", kind="group_lags"}', values: 3+0x20}
      - {series: 'ottla_metrics_omitted{job="ottla", kind="topics"}', values: 0+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="OttlaMetricsOmitted"}', value: 1}]}
  # Nodes that wait for a quorum at their start have no metrics of it. Other jobs do not count.
  - interval: 1m
    input_series:
      - {series: 'up{job="ottla"}', values: 1+0x20}
      - {series: 'up{job="other"}', values: 0+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="OttlaNoActiveController"}', value: 1}]}
  # Each code is an alert of its own, and the sums add none.
  - interval: 1m
    input_series:
      - {series: 'ottla_health_findings{job="ottla",scope="node",code="delay_paused"}', values: 0+0x19 1+0x20}
      - {series: 'ottla_health_findings{job="ottla",scope="node",code="clock_skewed"}', values: 0+0x19 1+0x20}
      - {series: 'ottla_health_findings{job="ottla",scope="node",code="disk_full"}', values: 0+0x40}
      - {series: 'ottla_health_findings{job="ottla",scope="bucket",code="uploads_failing"}', values: 0+0x19 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m}
      - expr: count by (alertname, code) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="OttlaNodeWarnings",code="delay_paused"}', value: 1}
          - {labels: '{alertname="OttlaNodeWarnings",code="clock_skewed"}', value: 1}
          - {labels: '{alertname="OttlaBucketWarnings",code="uploads_failing"}', value: 1}

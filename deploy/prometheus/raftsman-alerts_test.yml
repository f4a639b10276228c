# promtool test rules raftsman-alerts_test.yml
rule_files:
  - raftsman-alerts.yml
evaluation_interval: 30s
tests:
  # A node dies: only it, and only after a minute.
  - interval: 1m
    input_series:
      - series: 'up{job="raftsman",instance="n1:8080"}'
        values: '1x20'
      - series: 'up{job="raftsman",instance="n2:8080"}'
        values: '1x4 0x15'
      - series: 'up{job="raftsman",instance="n3:8080"}'
        values: '1x20'
      - series: 'raftsman_raftnet_peer_up{job="raftsman",instance="n1:8080",node="2"}'
        values: '1x4 0x15'
      - series: 'raftsman_raftnet_peer_up{job="raftsman",instance="n3:8080",node="2"}'
        values: '1x4 0x15'
      - series: 'raftsman_winner{job="raftsman",instance="n1:8080"}'
        values: '1x20'
      - series: 'raftsman_winner{job="raftsman",instance="n3:8080"}'
        values: '0x20'
      - series: 'raftsman_partitions_offline{job="raftsman",instance="n1:8080"}'
        values: '0x20'
      - series: 'raftsman_partitions_offline{job="raftsman",instance="n3:8080"}'
        values: '0x20'
      - series: 'raftsman_partitions_under_replicated{job="raftsman",instance="n1:8080"}'
        values: '0x4 3x15'
      - series: 'raftsman_partitions_under_replicated{job="raftsman",instance="n3:8080"}'
        values: '0x4 2x15'
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 5m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 6m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanNodeDown"}'
            value: 1
      - eval_time: 7m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanNodeDown"}'
            value: 1
          - labels: '{alertname="RaftsmanPeerUnreachable"}'
            value: 2
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanNodeDown"}'
            value: 1
          - labels: '{alertname="RaftsmanPartitionsUnderReplicated"}'
            value: 1
          - labels: '{alertname="RaftsmanPeerUnreachable"}'
            value: 2
  # One that is running but not ready.
  - interval: 1m
    input_series:
      - series: 'raftsman_ready{job="raftsman",instance="n1:8080"}'
        values: '1x3 0x10'
    promql_expr_test:
      - eval_time: 8m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 10m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanNodeNotReady"}'
            value: 1
  # A clock that is five seconds ahead; all of them off by the same are not seen.
  - interval: 1m
    input_series:
      - series: 'raftsman_time_seconds{job="raftsman",instance="n1:8080"}'
        values: '0+60x20'
      - series: 'raftsman_time_seconds{job="raftsman",instance="n2:8080"}'
        values: '5+60x20'
      - series: 'raftsman_time_seconds{job="raftsman",instance="n3:8080"}'
        values: '0+60x20'
      - series: 'raftsman_time_seconds{job="raftsman-b",instance="m1:8080"}'
        values: '90+60x20'
      - series: 'raftsman_time_seconds{job="raftsman-b",instance="m2:8080"}'
        values: '90+60x20'
    promql_expr_test:
      - eval_time: 10m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanClockSkew"}'
            value: 1
  # Two versions, for more than a day.
  - interval: 4m
    input_series:
      - series: 'raftsman_build_info{job="raftsman",instance="n1:8080",version="v1"}'
        values: '1x400'
      - series: 'raftsman_build_info{job="raftsman",instance="n2:8080",version="v2"}'
        values: '1x400'
    promql_expr_test:
      - eval_time: 5h
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 25h
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanVersionsDiffer"}'
            value: 1
  # Nobody is the controller. That of another cluster does not count.
  - interval: 1m
    input_series:
      - series: 'raftsman_winner{job="raftsman",instance="n1:8080"}'
        values: '1 1 0x10'
      - series: 'raftsman_winner{job="raftsman",instance="n2:8080"}'
        values: '0x10'
      - series: 'raftsman_winner{job="raftsman-b",instance="m1:8080"}'
        values: '1x10'
    promql_expr_test:
      - eval_time: 2m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 4m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanNoWinner"}'
            value: 1
  # The winner changes all the time; one change is no reason.
  - interval: 1m
    input_series:
      - series: 'raftsman_winner_terms_total{job="raftsman",instance="n1:8080"}'
        values: '0+1x20'
      - series: 'raftsman_winner_terms_total{job="raftsman-b",instance="m1:8080"}'
        values: '0 0 1x20'
    promql_expr_test:
      - eval_time: 18m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanWinnerFlapping"}'
            value: 1
  # etcd is away for one node. Its lost lease is no alert of its own then.
  - interval: 1m
    input_series:
      - series: 'raftsman_etcd_connected{job="raftsman",instance="n1:8080"}'
        values: '1x2 0x10'
      - series: 'raftsman_etcd_session{job="raftsman",instance="n1:8080"}'
        values: '1x2 0x10'
      - series: 'raftsman_etcd_connected{job="raftsman",instance="n2:8080"}'
        values: '1x12'
      - series: 'raftsman_etcd_session{job="raftsman",instance="n2:8080"}'
        values: '1x12'
    promql_expr_test:
      - eval_time: 3m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 5m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanEtcdUnreachable"}'
            value: 1
  # etcd answers, and the lease is lost.
  - interval: 1m
    input_series:
      - series: 'raftsman_etcd_connected{job="raftsman",instance="n1:8080"}'
        values: '1x12'
      - series: 'raftsman_etcd_session{job="raftsman",instance="n1:8080"}'
        values: '1x2 0x10'
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 6m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanUnregistered"}'
            value: 1
  # etcd takes two seconds.
  - interval: 1m
    input_series:
      - series: 'raftsman_etcd_request_seconds_bucket{job="raftsman",instance="n1:8080",op="Txn",le="1.024"}'
        values: '0x30'
      - series: 'raftsman_etcd_request_seconds_bucket{job="raftsman",instance="n1:8080",op="Txn",le="2.048"}'
        values: '0+60x30'
      - series: 'raftsman_etcd_request_seconds_bucket{job="raftsman",instance="n1:8080",op="Txn",le="+Inf"}'
        values: '0+60x30'
    promql_expr_test:
      - eval_time: 5m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanEtcdSlow"}'
            value: 1
  # etcd was replaced.
  - interval: 1m
    input_series:
      - series: 'raftsman_metadata_frozen{job="raftsman",instance="n1:8080"}'
        values: '0 0 1x5'
      - series: 'raftsman_metadata_frozen{job="raftsman",instance="n2:8080"}'
        values: '0x7'
    promql_expr_test:
      - eval_time: 1m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 3m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanMetadataFrozen"}'
            value: 1
  # A partition without a leader; a failover between two scrapes is none.
  - interval: 1m
    input_series:
      - series: 'raftsman_partitions_offline{job="raftsman",instance="n1:8080"}'
        values: '0 1 0 0 2x10'
      - series: 'raftsman_partitions_offline{job="raftsman",instance="n2:8080"}'
        values: '0 1 0 0 2x10'
    promql_expr_test:
      - eval_time: 2m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 6m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanPartitionsOffline"}'
            value: 1
  # A node that is cut off from the others, and one that was decommissioned and stopped.
  - interval: 1m
    input_series:
      - series: 'raftsman_partitions_offline{job="raftsman",instance="n1:8080"}'
        values: '0x10'
      - series: 'raftsman_partitions_offline{job="raftsman",instance="n2:8080"}'
        values: '0x10'
      - series: 'raftsman_partitions_offline{job="raftsman",instance="n3:8080"}'
        values: '7x10'
      - series: 'raftsman_raftnet_peer_up{job="raftsman",instance="n1:8080",node="3"}'
        values: '0x10'
      - series: 'raftsman_raftnet_peer_up{job="raftsman",instance="n1:8080",node="4"}'
        values: '0x10'
      - series: 'raftsman_node_retired{job="raftsman",instance="n1:8080",node="4"}'
        values: '1x10'
    promql_expr_test:
      - eval_time: 8m
        expr: count by (alertname, node) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanPeerUnreachable",node="3"}'
            value: 1
  # A replica that can't keep up, as two leaders see it.
  - interval: 1m
    input_series:
      - series: 'raftsman_follower_lag_seconds{job="raftsman",instance="n1:8080",node="3"}'
        values: '0+60x15'
      - series: 'raftsman_follower_lag_seconds{job="raftsman",instance="n2:8080",node="3"}'
        values: '0+50x15'
      - series: 'raftsman_follower_lag_seconds{job="raftsman",instance="n2:8080",node="1"}'
        values: '0.3x15'
    promql_expr_test:
      - eval_time: 3m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 10m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanReplicaLagging"}'
            value: 1
  # Leaderships move back and forth. A rolling restart moves each three times.
  - interval: 1m
    input_series:
      - series: 'raftsman_leaderships_gained_total{job="raftsman",instance="n1:8080"}'
        values: '0+40x60'
      - series: 'raftsman_partitions{job="raftsman",instance="n1:8080"}'
        values: '100x60'
      - series: 'raftsman_leaderships_gained_total{job="raftsman-b",instance="m1:8080"}'
        values: '0+10x30 300x30'
      - series: 'raftsman_partitions{job="raftsman-b",instance="m1:8080"}'
        values: '100x60'
    promql_expr_test:
      - eval_time: 45m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanLeadershipsFlapping"}'
            value: 1
  # A failover of six seconds.
  - interval: 1m
    input_series:
      - series: 'raftsman_failover_seconds_bucket{job="raftsman",instance="n1:8080",le="2.56"}'
        values: '0x20'
      - series: 'raftsman_failover_seconds_bucket{job="raftsman",instance="n1:8080",le="10.24"}'
        values: '0x5 30x15'
      - series: 'raftsman_failover_seconds_bucket{job="raftsman",instance="n1:8080",le="+Inf"}'
        values: '0x5 30x15'
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 8m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanFailoverSlow"}'
            value: 1
  # Damage that nobody can mend.
  - interval: 1m
    input_series:
      - series: 'raftsman_segments_damaged{job="raftsman",instance="n1:8080"}'
        values: '0 1x20'
      - series: 'raftsman_segments_damaged{job="raftsman",instance="n2:8080"}'
        values: '0 1 1 0x20'
    promql_expr_test:
      - eval_time: 10m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 17m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanReplicasDamaged"}'
            value: 1
  # A full disk, one that fills up, one that hangs, one that is slow.
  - interval: 1m
    input_series:
      - series: 'raftsman_disk_full{job="raftsman",instance="n1:8080"}'
        values: '0 1x20'
      - series: 'raftsman_disk_stuck{job="raftsman",instance="n2:8080"}'
        values: '0 1x20'
      - series: 'raftsman_disk_slow{job="raftsman",instance="n3:8080"}'
        values: '0 1x20'
      - series: 'raftsman_disk_free_bytes{job="raftsman",instance="n4:8080"}'
        values: '1000000000x20'
      - series: 'raftsman_disk_min_free_bytes{job="raftsman",instance="n4:8080"}'
        values: '536870912x20'
      - series: 'raftsman_disk_free_bytes{job="raftsman",instance="n5:8080"}'
        values: '100000000000x20'
      - series: 'raftsman_disk_min_free_bytes{job="raftsman",instance="n5:8080"}'
        values: '536870912x20'
    promql_expr_test:
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanDiskFillingUp"}'
            value: 1
          - labels: '{alertname="RaftsmanDiskFull"}'
            value: 1
          - labels: '{alertname="RaftsmanDiskSlow"}'
            value: 1
          - labels: '{alertname="RaftsmanDiskStuck"}'
            value: 1
  # A disk that will be full within a day.
  - interval: 1m
    input_series:
      - series: 'raftsman_disk_free_bytes{job="raftsman",instance="n1:8080"}'
        values: '9000000000-10000000x120'
      - series: 'raftsman_disk_min_free_bytes{job="raftsman",instance="n1:8080"}'
        values: '536870912x120'
      - series: 'raftsman_disk_free_bytes{job="raftsman",instance="n2:8080"}'
        values: '9000000000-100000x120'
      - series: 'raftsman_disk_min_free_bytes{job="raftsman",instance="n2:8080"}'
        values: '536870912x120'
    promql_expr_test:
      - eval_time: 100m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanDiskFillingUp"}'
            value: 1
  # Fsyncs of 200 ms.
  - interval: 1m
    input_series:
      - series: 'raftsman_wal_fsync_seconds_bucket{job="raftsman",instance="n1:8080",le="0.1024"}'
        values: '0x30'
      - series: 'raftsman_wal_fsync_seconds_bucket{job="raftsman",instance="n1:8080",le="0.2048"}'
        values: '0+60x30'
      - series: 'raftsman_wal_fsync_seconds_bucket{job="raftsman",instance="n1:8080",le="+Inf"}'
        values: '0+60x30'
    promql_expr_test:
      - eval_time: 8m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanFsyncSlow"}'
            value: 1
  # Compactions fail.
  - interval: 1m
    input_series:
      - series: 'raftsman_compactions_failed_total{job="raftsman",instance="n1:8080"}'
        values: '0+1x20'
    promql_expr_test:
      - eval_time: 2m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanCompactionFailing"}'
            value: 1
  # Produce takes two seconds.
  - interval: 1m
    input_series:
      - series: 'raftsman_kafka_request_duration_seconds_bucket{job="raftsman",instance="n1:8080",api="Produce",le="1.024"}'
        values: '0x30'
      - series: 'raftsman_kafka_request_duration_seconds_bucket{job="raftsman",instance="n1:8080",api="Produce",le="2.048"}'
        values: '0+60x30'
      - series: 'raftsman_kafka_request_duration_seconds_bucket{job="raftsman",instance="n1:8080",api="Produce",le="+Inf"}'
        values: '0+60x30'
    promql_expr_test:
      - eval_time: 8m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanProduceSlow"}'
            value: 1
  # Heartbeats take two seconds. Fetches wait for data: that is none.
  - interval: 1m
    input_series:
      - series: 'raftsman_kafka_request_duration_seconds_bucket{job="raftsman",instance="n1:8080",api="Heartbeat",le="1.024"}'
        values: '0x30'
      - series: 'raftsman_kafka_request_duration_seconds_bucket{job="raftsman",instance="n1:8080",api="Heartbeat",le="2.048"}'
        values: '0+60x30'
      - series: 'raftsman_kafka_request_duration_seconds_bucket{job="raftsman",instance="n1:8080",api="Heartbeat",le="+Inf"}'
        values: '0+60x30'
      - series: 'raftsman_kafka_request_duration_seconds_bucket{job="raftsman",instance="n1:8080",api="Fetch",le="1.024"}'
        values: '0x30'
      - series: 'raftsman_kafka_request_duration_seconds_bucket{job="raftsman",instance="n1:8080",api="Fetch",le="2.048"}'
        values: '0+60x30'
      - series: 'raftsman_kafka_request_duration_seconds_bucket{job="raftsman",instance="n1:8080",api="Fetch",le="+Inf"}'
        values: '0+60x30'
    promql_expr_test:
      - eval_time: 8m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanGroupCoordinatorSlow"}'
            value: 1
  # Errors that are none of the client's doing; NOT_LEADER_OR_FOLLOWER is ordinary.
  - interval: 1m
    input_series:
      - series: 'raftsman_kafka_partition_errors_total{job="raftsman",instance="n1:8080",api="Produce",error="KAFKA_STORAGE_ERROR"}'
        values: '0+60x20'
      - series: 'raftsman_kafka_partition_errors_total{job="raftsman",instance="n1:8080",api="Produce",error="NOT_LEADER_OR_FOLLOWER"}'
        values: '0+60x20'
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanRequestsFailing"}'
            value: 1
  # A budget fills up.
  - interval: 1m
    input_series:
      - series: 'raftsman_budget_used_bytes{job="raftsman",instance="n1:8080",budget="groups"}'
        values: '900x10'
      - series: 'raftsman_budget_limit_bytes{job="raftsman",instance="n1:8080",budget="groups"}'
        values: '1000x10'
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 8m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanBudgetFull"}'
            value: 1
  # Clients wait for memory.
  - interval: 1m
    input_series:
      - series: 'raftsman_kafka_request_memory_bytes{job="raftsman",instance="n1:8080"}'
        values: '530000000x10'
      - series: 'raftsman_kafka_request_memory_limit_bytes{job="raftsman",instance="n1:8080"}'
        values: '536870912x10'
      - series: 'raftsman_kafka_response_memory_bytes{job="raftsman",instance="n1:8080"}'
        values: '1000x10'
      - series: 'raftsman_kafka_response_memory_limit_bytes{job="raftsman",instance="n1:8080"}'
        values: '536870912x10'
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 8m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanClientMemoryFull"}'
            value: 1
  # Certificates: n1's has 30 days left after half an hour, and n2's half a year.
  - interval: 5m
    input_series:
      - series: 'raftsman_tls_file_expiry_seconds{job="raftsman",instance="n1:8080",file="node.pem"}'
        values: '2593800x24'
      - series: 'raftsman_tls_file_lifetime_seconds{job="raftsman",instance="n1:8080",file="node.pem"}'
        values: '31536000x24'
      - series: 'raftsman_tls_file_expiry_seconds{job="raftsman",instance="n2:8080",file="node.pem"}'
        values: '15768000x24'
      - series: 'raftsman_tls_file_lifetime_seconds{job="raftsman",instance="n2:8080",file="node.pem"}'
        values: '31536000x24'
    promql_expr_test:
      - eval_time: 25m
        expr: count by (alertname) (ALERTS)
        exp_samples: []
      - eval_time: 50m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanCertificateExpiring",instance="n1:8080"}'
            value: 1
  # Certificates that last a day: n1's is new, n2's has three hours left, and n3's one.
  - interval: 1m
    input_series:
      - series: 'raftsman_tls_file_expiry_seconds{job="raftsman",instance="n1:8080",file="node.pem"}'
        values: '86400x20'
      - series: 'raftsman_tls_file_lifetime_seconds{job="raftsman",instance="n1:8080",file="node.pem"}'
        values: '86400x20'
      - series: 'raftsman_tls_file_expiry_seconds{job="raftsman",instance="n2:8080",file="node.pem"}'
        values: '10800x20'
      - series: 'raftsman_tls_file_lifetime_seconds{job="raftsman",instance="n2:8080",file="node.pem"}'
        values: '86400x20'
      - series: 'raftsman_tls_file_expiry_seconds{job="raftsman",instance="n3:8080",file="node.pem"}'
        values: '3600x20'
      - series: 'raftsman_tls_file_lifetime_seconds{job="raftsman",instance="n3:8080",file="node.pem"}'
        values: '86400x20'
    promql_expr_test:
      - eval_time: 15m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanCertificateExpiring",instance="n2:8080"}'
            value: 1
          - labels: '{alertname="RaftsmanCertificateAboutToExpire",instance="n3:8080"}'
            value: 1
  # A gateway's certificate has less than three days left.
  - interval: 1m
    input_series:
      - series: 'raftsman_tls_file_expiry_seconds{job="gateway",instance="g1:8080",file="node.pem"}'
        values: '200000x20'
      - series: 'raftsman_tls_file_lifetime_seconds{job="gateway",instance="g1:8080",file="node.pem"}'
        values: '31536000x20'
    promql_expr_test:
      - eval_time: 15m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanCertificateAboutToExpire",severity="critical"}'
            value: 1
  # Failed logins add up over the nodes of a cluster. A few, and successful ones, do not count.
  - interval: 1m
    input_series:
      - series: 'raftsman_logins_total{job="raftsman",instance="n1:8080",mechanism="PLAIN",result="failed"}'
        values: '0+40x20'
      - series: 'raftsman_logins_total{job="raftsman",instance="n2:8080",mechanism="PLAIN",result="failed"}'
        values: '0+40x20'
      - series: 'raftsman_logins_total{job="raftsman-b",instance="b1:8080",mechanism="PLAIN",result="failed"}'
        values: '0+5x20'
      - series: 'raftsman_logins_total{job="raftsman-b",instance="b1:8080",mechanism="PLAIN",result="ok"}'
        values: '0+6000x20'
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 15m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanLoginsFailing",job="raftsman"}'
            value: 1
  # A transaction stays open, while others come and go.
  - interval: 1m
    input_series:
      - series: 'raftsman_oldest_open_transaction_seconds{job="raftsman",instance="n1:8080"}'
        values: '0+60x20'
      - series: 'raftsman_oldest_open_transaction_seconds{job="raftsman-b",instance="b1:8080"}'
        values: '30x20'
    promql_expr_test:
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 18m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanTransactionOpen",job="raftsman"}'
            value: 1
  # Prometheus may not describe some topics of one cluster.
  - interval: 1m
    input_series:
      - series: 'raftsman_http_hidden_series{job="raftsman",instance="n1:8080"}'
        values: '4x15'
      - series: 'raftsman_http_hidden_series{job="raftsman-test",instance="t1:8080"}'
        values: '0x15'
    promql_expr_test:
      - eval_time: 12m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanMetricsHidden",job="raftsman"}'
            value: 1
  # One node cannot write its audit log.
  - interval: 1m
    input_series:
      - series: 'raftsman_audit_log_unwritable{job="raftsman",instance="n1:8080"}'
        values: '1x5'
      - series: 'raftsman_audit_log_unwritable{job="raftsman",instance="n2:8080"}'
        values: '0x5'
    promql_expr_test:
      - eval_time: 3m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanAuditLogUnwritable",instance="n1:8080"}'
            value: 1
  - interval: 1m
    input_series:
      - series: 'raftsman_group_lag_records{job="raftsman",instance="n1:8080",group="stuck",topic="orders"}'
        values: '5x50'
      - series: 'raftsman_group_lag_seconds{job="raftsman",instance="n1:8080",group="stuck",topic="orders"}'
        values: '0+60x50'
      - series: 'raftsman_group_active{job="raftsman",instance="n1:8080",group="stuck",topic="orders"}'
        values: '1x50'
      - series: 'raftsman_group_lag_records{job="raftsman",instance="n1:8080",group="slow",topic="orders"}'
        values: '200000+1000x50'
      - series: 'raftsman_group_lag_seconds{job="raftsman",instance="n1:8080",group="slow",topic="orders"}'
        values: '30x50'
      - series: 'raftsman_group_active{job="raftsman",instance="n1:8080",group="slow",topic="orders"}'
        values: '1x50'
      - series: 'raftsman_group_lag_records{job="raftsman",instance="n1:8080",group="recovering",topic="orders"}'
        values: '900000-1000x50'
      - series: 'raftsman_group_lag_seconds{job="raftsman",instance="n1:8080",group="recovering",topic="orders"}'
        values: '30x50'
      - series: 'raftsman_group_active{job="raftsman",instance="n1:8080",group="recovering",topic="orders"}'
        values: '1x50'
      - series: 'raftsman_group_lag_records{job="raftsman",instance="n1:8080",group="abandoned",topic="orders"}'
        values: '200000+1000x50'
      - series: 'raftsman_group_lag_seconds{job="raftsman",instance="n1:8080",group="abandoned",topic="orders"}'
        values: '90000+60x50'
      - series: 'raftsman_group_active{job="raftsman",instance="n1:8080",group="abandoned",topic="orders"}'
        values: '0x50'
    promql_expr_test:
      - eval_time: 45m
        expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanConsumerBehind",group="stuck"}'
            value: 1
          - labels: '{alertname="RaftsmanConsumerLagGrowing",group="slow"}'
            value: 1
  # Tiered storage fails in one cluster. The other has only brief trouble.
  - interval: 1m
    input_series:
      - series: 'raftsman_tiered_failing_partitions{job="raftsman",instance="n1:8080",operation="upload"}'
        values: '3x40'
      - series: 'raftsman_tiered_failing_partitions{job="raftsman-b",instance="b1:8080",operation="upload"}'
        values: '0x30 3x3 0x5'
      - series: 'raftsman_tiered_requests_total{job="raftsman",instance="n1:8080",operation="put"}'
        values: '0+100x40'
      - series: 'raftsman_tiered_requests_total{job="raftsman-b",instance="b1:8080",operation="put"}'
        values: '0+100x40'
      - series: 'raftsman_tiered_request_errors_total{job="raftsman",instance="n1:8080",operation="put"}'
        values: '0+50x40'
      - series: 'raftsman_tiered_request_errors_total{job="raftsman-b",instance="b1:8080",operation="put"}'
        values: '0+1x40'
      - series: 'raftsman_topic_tiered_upload_lag_seconds{job="raftsman",instance="n1:8080",topic="orders"}'
        values: '0+60x40'
      - series: 'raftsman_topic_tiered_upload_lag_seconds{job="raftsman-b",instance="b1:8080",topic="orders"}'
        values: '0x32 90000x2 0x4'
      - series: 'raftsman_tiered_corrupt_partitions{job="raftsman",instance="n1:8080"}'
        values: '1x40'
      - series: 'raftsman_tiered_corrupt_partitions{job="raftsman-b",instance="b1:8080"}'
        values: '0x40'
    promql_expr_test:
      - eval_time: 34m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanTieredStorageFailing",job="raftsman"}'
            value: 1
          - labels: '{alertname="RaftsmanTieredRequestErrors",job="raftsman"}'
            value: 1
          - labels: '{alertname="RaftsmanTieredUploadsBehind",job="raftsman"}'
            value: 1
          - labels: '{alertname="RaftsmanTieredObjectCorrupt",job="raftsman"}'
            value: 1
  # The mirror "fine" has a short stall and pause, a long first copy, and old missed offsets that change their leader.
  - interval: 1m
    input_series:
      - series: 'raftsman_mirror_partitions{job="raftsman",instance="n1:8080",mirror="bad",state="halted"}'
        values: '1x70'
      - series: 'raftsman_mirror_partitions{job="raftsman",instance="n1:8080",mirror="bad",state="stalled"}'
        values: '2x70'
      - series: 'raftsman_mirror_partitions{job="raftsman",instance="n1:8080",mirror="bad",state="paused"}'
        values: '2x70'
      - series: 'raftsman_mirror_lag_seconds{job="raftsman",instance="n1:8080",mirror="bad",phase="following"}'
        values: '0+30x70'
      - series: 'raftsman_mirror_errors{job="raftsman",instance="n1:8080",mirror="bad"}'
        values: '1x70'
      - series: 'raftsman_mirror_late_offsets{job="raftsman",instance="n1:8080",mirror="bad"}'
        values: '5x70'
      - series: 'raftsman_mirror_missed_offsets{job="raftsman",instance="n1:8080",mirror="bad"}'
        values: '10x55 40x14'
      - series: 'raftsman_mirror_missed_offsets{job="raftsman",instance="n1:8080",mirror="new"}'
        values: '_x55 40x15'
      - series: 'raftsman_mirror_partitions{job="raftsman",instance="n1:8080",mirror="fine",state="halted"}'
        values: '0x70'
      - series: 'raftsman_mirror_partitions{job="raftsman",instance="n1:8080",mirror="fine",state="stalled"}'
        values: '0x67 2x2'
      - series: 'raftsman_mirror_partitions{job="raftsman",instance="n1:8080",mirror="fine",state="paused"}'
        values: '0x40 2x29'
      - series: 'raftsman_mirror_lag_seconds{job="raftsman",instance="n1:8080",mirror="fine",phase="first_copy"}'
        values: '0+60x70'
      - series: 'raftsman_mirror_lag_seconds{job="raftsman",instance="n1:8080",mirror="fine",phase="following"}'
        values: '2x70'
      - series: 'raftsman_mirror_errors{job="raftsman",instance="n1:8080",mirror="fine"}'
        values: '0x70'
      - series: 'raftsman_mirror_late_offsets{job="raftsman",instance="n1:8080",mirror="fine"}'
        values: '0x70'
      - series: 'raftsman_mirror_missed_offsets{job="raftsman",instance="n1:8080",mirror="fine"}'
        values: '40x55 0x14'
      - series: 'raftsman_mirror_missed_offsets{job="raftsman",instance="n2:8080",mirror="fine"}'
        values: '0x54 40x15'
      - series: 'raftsman_mirror_loss_stuck{job="raftsman",instance="n1:8080",mirror="bad",kind="group_offsets"}'
        values: '2x70'
      - series: 'raftsman_mirror_loss_stuck{job="raftsman",instance="n1:8080",mirror="bad",kind="unknown"}'
        values: '3x70'
      - series: 'raftsman_mirror_loss_stuck{job="raftsman",instance="n1:8080",mirror="new",kind="unknown"}'
        values: '1x70'
      - series: 'raftsman_mirror_loss_stuck{job="raftsman",instance="n1:8080",mirror="fine",kind="group_offsets"}'
        values: '0x67 2x2'
      - series: 'raftsman_mirror_partitions{job="raftsman",instance="n1:8080",mirror="bad",state="sealed"}'
        values: '2x70'
      - series: 'raftsman_mirror_partitions{job="raftsman",instance="n1:8080",mirror="fine",state="sealed"}'
        values: '0x69 2'
    promql_expr_test:
      - eval_time: 70m
        expr: count by (alertname, mirror) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanMirrorHalted",mirror="bad"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorStalled",mirror="bad"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorLagging",mirror="bad"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorPaused",mirror="bad"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorIncomplete",mirror="bad"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorMissedOffsets",mirror="bad"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorLossStuck",mirror="bad"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorLossStuck",mirror="new"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorSealed",mirror="bad"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorLateRecords",mirror="bad"}'
            value: 1
          - labels: '{alertname="RaftsmanMirrorMissedOffsets",mirror="new"}'
            value: 1
  # Blocked dead letters move with their partition's leader.
  - interval: 1m
    input_series:
      - series: 'raftsman_dead_letters_blocked_groups{job="raftsman",instance="n1:8080"}'
        values: '1x3 0x3'
      - series: 'raftsman_dead_letters_blocked_groups{job="raftsman",instance="n2:8080"}'
        values: '0x3 1x3'
      - series: 'raftsman_dead_letters_blocked_groups{job="fine",instance="n3:8080"}'
        values: '0x4 1x2'
    promql_expr_test:
      - eval_time: 7m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanDeadLettersBlocked",job="raftsman"}'
            value: 1
  # A loss fires with its first sample. A change of coordinator neither ends the alert nor repeats it.
  - interval: 1m
    input_series:
      - series: 'raftsman_group_lost_timestamp_seconds{job="raftsman",instance="n1:8080",group="q",topic="t",cause="dropped"}'
        values: '_ 50x3 stale'
      - series: 'raftsman_group_lost_timestamp_seconds{job="raftsman",instance="n1:8080",group="q",topic="t",cause="removed"}'
        values: '_ 0x3 stale'
      - series: 'raftsman_group_lost_timestamp_seconds{job="raftsman",instance="n2:8080",group="q",topic="t",cause="dropped"}'
        values: '_x8 50x55 stale'
      - series: 'raftsman_group_lost_timestamp_seconds{job="raftsman",instance="n3:8080",group="q",topic="t",cause="dropped"}'
        values: '_x65 0 50x3'
    promql_expr_test:
      - eval_time: 1m
        expr: count by (alertname, cause) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanJobsLost",cause="dropped"}'
            value: 1
      - eval_time: 7m
        expr: count by (alertname, cause) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanJobsLost",cause="dropped"}'
            value: 1
      - eval_time: 62m
        expr: count by (alertname, cause) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 67m
        expr: count by (alertname, cause) (ALERTS{alertstate="firing"})
        exp_samples: []
  # A loss with a time in the future fires for an hour too, and does not hide the next one.
  - interval: 1m
    input_series:
      - series: 'raftsman_group_lost_timestamp_seconds{job="raftsman",instance="n1:8080",group="q",topic="t",cause="dropped"}'
        values: '0 90000x140'
      - series: 'raftsman_group_lost_records{job="raftsman",instance="n1:8080",group="q",topic="t",cause="dropped"}'
        values: '0 1x69 2x70'
    promql_expr_test:
      - eval_time: 1m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanJobsLost"}'
            value: 1
      - eval_time: 59m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanJobsLost"}'
            value: 1
      - eval_time: 62m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 72m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - labels: '{alertname="RaftsmanJobsLost"}'
            value: 1
      - eval_time: 133m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []
  # What people read.
  - interval: 1m
    input_series:
      - series: 'up{job="raftsman",instance="n2:8080"}'
        values: '0x5'
    alert_rule_test:
      - eval_time: 3m
        alertname: RaftsmanNodeDown
        exp_alerts:
          - exp_labels:
              severity: critical
              job: raftsman
              instance: n2:8080
            exp_annotations:
              summary: Node n2:8080 of raftsman is down
              description: Prometheus can't scrape n2:8080. Its partitions are led by other nodes as long as a majority of their replicas is left.
              runbook_url: https://github.com/raftsman/raftsman/blob/main/docs/operations/troubleshooting.md#raftsmannodedown

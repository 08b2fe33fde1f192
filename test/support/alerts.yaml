# promtool test rules test/support/alerts.yaml
rule_files: [../../docs/alerts.yaml]
evaluation_interval: 30s
tests:
  - name: a cluster that is well
    interval: 30s
    input_series:
      - { series: 'up{job="swarmd",instance="m1"}', values: 1x60 }
      - { series: 'swarm_manager_leader{instance="m1"}', values: 1x60 }
      - { series: 'swarmd_raft_has_leader{instance="m1"}', values: 1x60 }
      - { series: 'swarm_manager_nodes{instance="m1",state="down"}', values: 0x60 }
      - {
          series: 'swarmd_service_tasks_desired{instance="m1",service="web",service_id="a"}',
          values: 2x60,
        }
      - {
          series: 'swarmd_service_tasks{instance="m1",service="web",service_id="a",state="running"}',
          values: 2x60,
        }
    promql_expr_test:
      - { expr: "ALERTS", eval_time: 20m, exp_samples: [] }
  - name: a leader that misses a manager, a node and tasks
    interval: 30s
    input_series:
      - { series: 'up{job="swarmd",instance="m2"}', values: 0x60 }
      - { series: 'swarm_manager_leader{instance="m1"}', values: 1x60 }
      - { series: 'swarmd_raft_peer_reachable{instance="m1",peer="two"}', values: 0x60 }
      - { series: 'swarm_manager_nodes{instance="m1",state="down"}', values: 1x60 }
      - { series: 'swarm_manager_nodes{instance="m3",state="down"}', values: 1x60 }
      - {
          series: 'swarmd_service_tasks_desired{instance="m1",service="none",service_id="a"}',
          values: 2x60,
        }
      - {
          series: 'swarmd_service_tasks_desired{instance="m1",service="some",service_id="b"}',
          values: 3x60,
        }
      - {
          series: 'swarmd_service_tasks{instance="m1",service="some",service_id="b",state="running"}',
          values: 2x60,
        }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="SwarmdDown"}', value: 1 }
          - { labels: '{alertname="SwarmdManagerUnreachable"}', value: 1 }
          - { labels: '{alertname="SwarmdNodeDown"}', value: 1 }
          - { labels: '{alertname="SwarmdServiceShort"}', value: 2 }
      - expr: count by (service) (ALERTS{alertname="SwarmdServiceShort"})
        eval_time: 20m
        exp_samples:
          - { labels: '{service="none"}', value: 1 }
          - { labels: '{service="some"}', value: 1 }
  - name: a run on a schedule that failed, which all managers know
    interval: 30s
    input_series:
      - { series: 'swarm_manager_leader{instance="m1"}', values: 1x60 }
      - { series: 'swarm_manager_leader{instance="m2"}', values: 0x60 }
      - {
          series: 'swarmd_cron_runs_total{instance="m1",service="dump",result="failed"}',
          values: 0+1x60,
        }
      - {
          series: 'swarmd_cron_runs_total{instance="m2",service="dump",result="failed"}',
          values: 0+1x60,
        }
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="SwarmdRunFailed",service="dump"}', value: 1 }
  - name: a manager without a leader, an Engine and a way to managers
    interval: 30s
    input_series:
      - { series: 'swarmd_raft_has_leader{instance="m1"}', values: 0x60 }
      - { series: 'swarmd_engine_up{instance="m1"}', values: 0x60 }
      - { series: 'swarmd_node_served{instance="m1"}', values: 0x60 }
      - { series: 'swarmd_raft_leader_changes_total{instance="m1"}', values: 0+1x60 }
      - { series: 'swarmd_raft_snapshot_failures_total{instance="m1"}', values: 0+1x60 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="SwarmdEngineDown"}', value: 1 }
          - { labels: '{alertname="SwarmdLeaderChanges"}', value: 1 }
          - { labels: '{alertname="SwarmdNoLeader"}', value: 1 }
          - { labels: '{alertname="SwarmdNodeNotServed"}', value: 1 }
          - { labels: '{alertname="SwarmdSnapshotFailed"}', value: 1 }
  - name: a host name without a new certificate
    interval: 30s
    input_series:
      - { series: 'swarm_manager_leader{instance="m1"}', values: 1x60 }
      - { series: 'swarmd_certificate_failures{instance="m1",host="a.example"}', values: 3x60 }
      - { series: 'swarmd_certificate_failures{instance="m1",host="b.example"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (alertname, host) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="SwarmdCertificateFailed",host="a.example"}', value: 1 }
  - name: a backup that has failed
    interval: 30s
    input_series:
      - { series: 'swarm_manager_leader{instance="m1"}', values: 1x60 }
      - { series: 'swarmd_backup_ok{instance="m1",volume="db"}', values: 0x60 }
      - { series: 'swarmd_backup_ok{instance="m1",volume="uploads"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (alertname, volume) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="SwarmdBackupFailed",volume="db"}', value: 1 }

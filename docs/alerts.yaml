# Alert rules for Prometheus: name this file under rule_files. The job that reads swarmd's metrics is called swarmd.
groups:
  - name: swarmd
    rules:
      - alert: SwarmdDown
        expr: up{job="swarmd"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "swarmd on {{ $labels.instance }} does not answer."
          description: "Containers keep running, but are not managed. Check the host, then the daemon's log (journalctl -u swarmd)."
      - alert: SwarmdNoLeader
        expr: swarmd_raft_has_leader == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The manager {{ $labels.instance }} knows no leader, so it refuses changes."
          description: "Most managers are down, or this one cannot reach them. Start them again; if they are permanently lost, swarmd's documentation says how to recover the cluster."
      - alert: SwarmdManagerUnreachable
        expr: swarmd_raft_peer_reachable == 0 and on (instance) swarm_manager_leader == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The leader cannot reach the manager with the node ID {{ $labels.peer }}."
          description: "The cluster survives fewer failures. Start the manager again, or replace it: promote another node, then demote this one."
      - alert: SwarmdManagerBehind
        expr: swarmd_raft_peer_lag_entries > 1000
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The manager with the node ID {{ $labels.peer }} is {{ $value }} writes behind the leader."
          description: "Its disk, CPU or network is too slow. Check the load of that host."
      - alert: SwarmdLeaderChanges
        expr: increase(swarmd_raft_leader_changes_total[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "The leader changes often, as {{ $labels.instance }} sees it."
          description: "The managers' hosts are overloaded, or lose packets between them. Try swarmd network doctor, and look for 'the event loop was blocked' in the logs."
      - alert: SwarmdNodeDown
        expr: swarm_manager_nodes{state="down"} > 0 and on (instance) swarm_manager_leader == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes are down."
          description: "Their replicas run on other nodes where there is room. swarmd node ls names them; remove a node that is permanently lost with swarmd node rm --force."
      - alert: SwarmdNodeNotServed
        expr: swarmd_node_served == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The node {{ $labels.instance }} is not connected to a manager, so it gets no tasks."
          description: "Try swarmd info on that node: it says what is wrong. The node must reach port 2377/tcp of the managers."
      - alert: SwarmdEngineDown
        expr: swarmd_engine_up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The Docker Engine on {{ $labels.instance }} does not answer."
          description: "Check its log (journalctl -u docker) and restart it."
      - alert: SwarmdServiceShort
        # A service without a running task has no sample for them: the second sum stands in.
        expr: |
          (
            sum by (instance, service, service_id) (swarmd_service_tasks_desired)
            - (
              sum by (instance, service, service_id) (swarmd_service_tasks{state="running"})
              or sum by (instance, service, service_id) (swarmd_service_tasks_desired) * 0
            )
          ) > 0 and on (instance) swarm_manager_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The service {{ $labels.service }} lacks {{ $value }} running tasks."
          description: "swarmd service ps --no-trunc {{ $labels.service }} says why."
      - alert: SwarmdRunFailed
        expr: increase(swarmd_cron_runs_total{result="failed"}[1h]) > 0 and on (instance) swarm_manager_leader == 1
        labels: { severity: warning }
        annotations:
          summary: "A run of the service {{ $labels.service }} failed."
          description: "swarmd service ps --no-trunc {{ $labels.service }} says why."
      - alert: SwarmdCertificateFailed
        expr: swarmd_certificate_failures > 1 and on (instance) swarm_manager_leader == 1
        labels: { severity: warning }
        annotations:
          summary: "There is no new certificate for {{ $labels.host }}."
          description: "swarmd edge ls says why, and swarmd edge retry {{ $labels.host }} tries again."
      - alert: SwarmdSiteDown
        expr: swarmd_site_up == 0 and on (instance) swarm_manager_leader == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "https://{{ $labels.site }}: {{ $labels.problem }}"
          description: "swarmd edge ls shows all host names."
      - alert: SwarmdSiteErrors
        expr: >
          sum by (site) (increase(swarmd_site_errors_total[5m]))
            / (sum by (site) (increase(swarmd_site_requests_total[5m])) >= 10) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Most responses of https://{{ $labels.site }} are 5xx"
          description: "swarmd edge logs and swarmd service logs show the reason."
      - alert: SwarmdBackupFailed
        expr: swarmd_backup_ok == 0 and on (instance) swarm_manager_leader == 1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The backups of {{ $labels.volume }} have failed, or are late."
          description: "swarmd bucket status says why."
      - alert: SwarmdWritesRefused
        expr: increase(swarmd_raft_proposals_refused_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The manager {{ $labels.instance }} refuses changes because too many wait."
          description: "Its disk is too slow, or a client changes services in a loop."
      - alert: SwarmdSnapshotFailed
        expr: increase(swarmd_raft_snapshot_failures_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The manager {{ $labels.instance }} cannot write a snapshot of the cluster's state."
          description: "Its log grows meanwhile. Make room on the disk of its data directory."
      - alert: SwarmdNetworkRepaired
        expr: increase(swarmd_overlay_repairs_total[1h]) > 3
        labels: { severity: warning }
        annotations:
          summary: "Something on {{ $labels.instance }} changes swarmd's networks repeatedly."
          description: "swarmd repairs them each time. Look for a firewall or network manager that changes devices or rules; swarmd network inspect --pretty shows what was repaired."
      - alert: SwarmdSlow
        expr: swarmd_event_loop_delay_seconds{stat="p99"} > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "swarmd on {{ $labels.instance }} answers slowly."
          description: "The host is short of CPU or memory. The daemon's log says what blocked it ('the event loop was blocked')."

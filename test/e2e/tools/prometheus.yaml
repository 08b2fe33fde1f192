global: { scrape_interval: 1s }
scrape_configs:
  - job_name: web
    dockerswarm_sd_configs:
      - { host: "unix:///var/run/docker.sock", role: tasks, refresh_interval: 1s }
    relabel_configs:
      - source_labels: [__meta_dockerswarm_service_name, __meta_dockerswarm_task_desired_state]
        regex: tools_web;running
        action: keep
      - { source_labels: [__meta_dockerswarm_task_id], target_label: task }

- hosts: localhost
  gather_facts: false
  tasks:
    - community.docker.docker_swarm:
        state: present
        task_history_retention_limit: 3
    - community.docker.docker_node:
        hostname: w1
        labels: { disk: ssd }
    - community.docker.docker_network:
        name: ansible_back
        driver: overlay
        attachable: true
    - community.docker.docker_secret:
        name: ansible_token
        data: secret
    - community.docker.docker_config:
        name: ansible_settings
        data: settings
    - community.docker.docker_swarm_service:
        name: ansible_web
        image: swarmd/web:1
        replicas: 2
        env: { APPVER: ansible }
        networks: [ansible_back]
        secrets: [{ secret_name: ansible_token }]
        configs: [{ config_name: ansible_settings, filename: /settings }]
        mounts: [{ type: volume, source: ansible_cache, target: /cache }]
        publish: [{ target_port: 80, published_port: 8082 }]
        placement: { constraints: [node.labels.disk==ssd] }
        limits: { memory: 64M }
        restart_config: { condition: any, delay: 1s }
        update_config: { order: start-first, failure_action: rollback }

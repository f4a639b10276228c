# A Prometheus that scrapes a cluster. Give each cluster a job of its own whose name
# begins with "raftsman": the rules compare the nodes of one job with each other.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - raftsman-alerts.yml

scrape_configs:
  - job_name: raftsman
    # For a secured cluster, with a user who may describe the cluster, all topics and all groups:
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/raftsman-ca.pem}
    # basic_auth: {username: prometheus, password_file: /etc/prometheus/raftsman-password}
    static_configs:
      - targets:
          - 10.0.0.1:8080
          - 10.0.0.2:8080
          - 10.0.0.3:8080

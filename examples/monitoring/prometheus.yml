# For the three nodes of `peer-ring dev`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: peer-ring
    static_configs:
      - targets: ['127.0.0.1:7501', '127.0.0.1:7502', '127.0.0.1:7503']

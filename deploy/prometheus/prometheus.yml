# Scrapes all agents of a cluster. Prometheus discovers them through the agent at `url`.
global:
  scrape_interval: 15s

rule_files:
  - rules.yaml

scrape_configs:
  - job_name: murmur
    http_sd_configs:
      - url: http://127.0.0.1:7980/v1/sd

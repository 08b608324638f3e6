# Discovers and scrapes every Firebreak process, and every machine that has a service
# named metrics. See docs/guides/alerts.md for the setup.
global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

alerting:
  alertmanagers:
    - static_configs:
        - targets: [127.0.0.1:9093] # your Alertmanager

scrape_configs:
  - job_name: firebreak
    http_sd_configs:
      - url: http://127.0.0.1:7603/api/v1/targets/nodes # http.listen of a router
    enable_http2: false # the port serves gRPC to clients that offer HTTP/2
    tls_config:
      ca_file: /etc/prometheus/ca.pem
      cert_file: /etc/prometheus/prometheus.pem
      key_file: /etc/prometheus/prometheus.key
    # Any client certificate can register as an edge. So that an edge cannot pose as a node or a
    # router, keep only edge metrics from it, and drop its region label.
    metric_relabel_configs:
      - source_labels: [role, __name__]
        regex: (region|global|router);.+|edge;(firebreak_(edge|catalog|certificate|handshakes|disk|recent|build)|go|process)_.+
        action: keep
      - source_labels: [role]
        regex: edge
        target_label: region
        replacement: ""

  - job_name: machines
    http_sd_configs:
      - url: http://127.0.0.1:7603/api/v1/targets/machines

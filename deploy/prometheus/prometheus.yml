# Scrapes a fleet that Prometheus finds by itself: every process, and every machine
# that serves a port named metrics. docs/guides/alerts.md puts it in place.
global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

alerting:
  alertmanagers:
    - static_configs:
        - targets: [127.0.0.1:9093] # the Alertmanager that tells people

scrape_configs:
  - job_name: firebreak
    http_sd_configs:
      - url: http://127.0.0.1:7603/api/v1/targets/nodes # http.listen of a router
    enable_http2: false # the port speaks gRPC to who offers that
    tls_config:
      ca_file: /etc/prometheus/ca.pem
      cert_file: /etc/prometheus/prometheus.pem
      key_file: /etc/prometheus/prometheus.key
    # Any certificate of the role client can be an edge. It must not pose as a node or a router,
    # so only the metrics of edges are kept, and it names no region.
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

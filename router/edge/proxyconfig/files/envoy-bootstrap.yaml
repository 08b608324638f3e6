# Envoy serves the routes of an edge with proxy.kind = "envoy". Its listeners come from the file that
# the template envoy-routes writes. Routes, clusters and machines come by xDS, from the socket
# that the edge opens beside that file. The socket gets the file's group, so make that Envoy's.
#
# Add your own listeners and clusters to static_resources. Such a listener serves all routes, with
# their settings, if its HTTP connection manager has:
#
#   use_remote_address: true
#   rds: {route_config_name: firebreak.public, config_source: {ads: {}}}
#
# Tested with Envoy 1.40.

node: {id: envoy, cluster: edge}

bootstrap_extensions:
- name: internal_listener
  typed_config: {"@type": type.googleapis.com/envoy.extensions.bootstrap.internal_listener.v3.InternalListener}

dynamic_resources:
  lds_config: {path_config_source: {path: /etc/envoy/firebreak-listeners.yaml}}
  cds_config: {ads: {}}
  ads_config:
    api_type: GRPC
    set_node_on_first_message_only: true
    grpc_services:
    - envoy_grpc:
        cluster_name: firebreak.xds
        retry_policy: {retry_back_off: {base_interval: 0.2s, max_interval: 1s}}

static_resources:
  clusters:
  - name: firebreak.xds
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config: {http2_protocol_options: {}}
    load_assignment:
      cluster_name: firebreak.xds
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {pipe: {path: /etc/envoy/firebreak.sock}}}

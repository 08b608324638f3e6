# Envoy gets a cluster for each app from the xDS server of an edge: "web" for the service
# http of the app web, and "web/admin" for its service admin. Routes of your own can name
# them. Here a request for web.ANYTHING goes to the cluster web.

node: {id: envoy, cluster: edge}

# Close a connection 5 s after its host has died. These numbers are those of Linux.
cluster_manager:
  upstream_bind_config:
    socket_options:
    - {description: SO_KEEPALIVE, level: 1, name: 9, int_value: 1}
    - {description: TCP_KEEPIDLE, level: 6, name: 4, int_value: 2}
    - {description: TCP_KEEPINTVL, level: 6, name: 5, int_value: 1}
    - {description: TCP_USER_TIMEOUT, level: 6, name: 18, int_value: 5000}

dynamic_resources:
  ads_config: {api_type: GRPC, set_node_on_first_message_only: true, grpc_services: [{envoy_grpc: {cluster_name: firebreak.xds}}]}
  cds_config: {ads: {}}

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
        - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 7701}}}

  listeners:
  - name: apps
    address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
    filter_chains:
    - filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: apps
          use_remote_address: true # trust no x-envoy header of a client
          upgrade_configs: [{upgrade_type: websocket}]
          route_config:
            validate_clusters: false # the clusters come after the start
            request_headers_to_add:
            - {header: {key: x-forwarded-for, value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"}, append_action: OVERWRITE_IF_EXISTS_OR_ADD}
            - {header: {key: x-forwarded-host, value: "%REQ(:authority)%"}, append_action: OVERWRITE_IF_EXISTS_OR_ADD}
            virtual_hosts:
            - name: apps
              domains: ["*"]
              routes:
              - match: {prefix: /}
                request_headers_to_remove: [x-app]
                route:
                  cluster_header: x-app
                  timeout: 0s # a response may stream for any time
                  idle_timeout: 60s
                  # The machines of a silent region stay in the cluster: try others.
                  retry_policy:
                    retry_on: connect-failure,refused-stream,reset-before-request
                    num_retries: 10
                    host_selection_retry_max_attempts: 5
                    retry_host_predicate:
                    - name: previous_hosts
                      typed_config:
                        "@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
                    retry_priority:
                      name: previous_priorities
                      typed_config:
                        "@type": type.googleapis.com/envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig
                        update_frequency: 2
          http_filters:
          - name: app
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
              default_source_code:
                inline_string: |
                  function envoy_on_request(request)
                    local headers = request:headers()
                    headers:replace("x-app", headers:get(":authority"):lower():match("^[%w_-]*"))
                    -- A GET may be sent again after it has arrived. Three tries at most: it
                    -- may be what crashes the machines.
                    if headers:get(":method") == "GET" then
                      headers:replace("x-envoy-retry-on", "reset")
                      headers:replace("x-envoy-max-retries", "2")
                    end
                  end
          - name: router
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router

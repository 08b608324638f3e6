# This serves the apps web and api to anyone who reaches the port: name yours in the Lua code at
# the end, and in the edge's key apps. To serve routes instead, use "firebreak join --proxy envoy".
#
# Envoy gets a cluster for each app from the xDS server of an edge: "web" for the service
# http of the app web, and "web/admin" for its service admin. "web+blue" has only the machines
# with the tag blue. Routes of your own can name them. Here a request for web.ANYTHING goes to the
# cluster web.
#
# Limits: while connections fail, a request tries up to 11 machines. A GET that may have arrived
# reaches 2 machines at most. Each request has its own connection, but those to a machine with TLS or
# HTTP/2 are reused for 5 s. A request on such a connection can wait 15 minutes for a host that has
# died. Each request passes two listeners. The X-Forwarded-For, -Host and -Proto of a client are
# replaced: change that if another proxy of yours is in front. Tested with Envoy 1.40.

node: {id: envoy, cluster: edge}

bootstrap_extensions:
- name: internal_listener
  typed_config: {"@type": type.googleapis.com/envoy.extensions.bootstrap.internal_listener.v3.InternalListener}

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

  - name: firebreak.apps
    circuit_breakers: {thresholds: [{max_connections: 1000000, max_pending_requests: 1000000, max_requests: 1000000, max_retries: 1000000}]}
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        # On a shared connection, stalled uploads to one app would use up the flow-control window of all.
        use_downstream_protocol_config: {http_protocol_options: {}, http2_protocol_options: {max_concurrent_streams: 1}}
    upstream_bind_config: {} # it has no sockets
    load_assignment:
      cluster_name: firebreak.apps
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {envoy_internal_address: {server_listener_name: apps}}}

  # A route has one count of retries, and a request needs two. The first listener repeats a
  # GET that may have arrived, and only once: it may be what crashes the machines. The second
  # tries many machines while none takes the connection. Put your routes into the second.
  listeners:
  - name: clients
    address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
    filter_chains:
    - filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: clients
          use_remote_address: true # trust no x-envoy header of a client
          delayed_close_timeout: 10s # under load, the default of 1 s cuts responses off
          upgrade_configs: [{upgrade_type: websocket}]
          route_config:
            validate_clusters: false
            request_headers_to_add:
            - {header: {key: x-forwarded-for, value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"}, append_action: OVERWRITE_IF_EXISTS_OR_ADD}
            - {header: {key: x-forwarded-host, value: "%REQ(:authority)%"}, append_action: OVERWRITE_IF_EXISTS_OR_ADD}
            response_headers_to_remove: [x-unanswered]
            virtual_hosts:
            - name: clients
              domains: ["*"]
              routes:
              - match: {prefix: ""}
                route:
                  cluster: firebreak.apps
                  timeout: 0s
                  idle_timeout: 3600s # the timer of the second listener ends first
                  retry_policy:
                    retry_on: retriable-headers
                    retriable_headers: [{name: x-unanswered, present_match: true}]
                    retriable_request_headers: [{name: ":method", string_match: {exact: GET}}]
                    num_retries: 1
          http_filters:
          - name: router
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router

  - name: apps
    internal_listener: {}
    filter_chains:
    - filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: apps
          upgrade_configs: [{upgrade_type: websocket}]
          # Tell the first listener that a machine has closed the connection without an answer.
          local_reply_config:
            mappers:
            - filter: {response_flag_filter: {flags: [UC, UR]}}
              headers_to_add: [{header: {key: x-unanswered, value: "yes"}}]
          route_config:
            validate_clusters: false # the clusters come after the start
            virtual_hosts:
            - name: apps
              domains: ["*"]
              # The machines of an unreachable region stay in the cluster: try others. Your routes inherit this.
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
              routes:
              - match: {prefix: /}
                request_headers_to_remove: [x-app]
                route:
                  cluster_header: x-app
                  timeout: 0s # a response may stream for any time
                  idle_timeout: 900s
          http_filters:
          - name: app
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
              default_source_code:
                inline_string: |
                  local public = {["web"] = true, ["api"] = true}
                  function envoy_on_request(request)
                    local headers = request:headers()
                    local app = headers:get(":authority"):lower():match("^[%w_-]*")
                    headers:replace("x-app", public[app] and app or "not.public")
                  end
          - name: router
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
              # The edge counts requests by these two logs.
              upstream_log:
              - name: each-try
                typed_config:
                  "@type": type.googleapis.com/envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
                  grpc_service: {envoy_grpc: {cluster_name: firebreak.xds}}
                  disable_builtin_labels: true
                  body: {string_value: "firebreak.try %RESPONSE_CODE% %UPSTREAM_HOST% %UPSTREAM_CLUSTER%"}
          access_log:
          - name: no-machine
            filter: {response_flag_filter: {flags: [UH]}}
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
              grpc_service: {envoy_grpc: {cluster_name: firebreak.xds}}
              disable_builtin_labels: true
              body: {string_value: "firebreak.try %RESPONSE_CODE% - %UPSTREAM_CLUSTER%"}

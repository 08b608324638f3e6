package realproxy

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

var envoySettings = Settings{
	Ext:    "yaml",
	Header: `response_headers_to_add: [{header: {key: x-setting, value: "yes"}}]`,
	Broken: `response_headers_to_add: [{header: {key: x-setting, value: "%ONLY_ENVOY_FINDS_THIS%"}}]`,
}

const ownListener = `  listeners:
  - address: {socket_address: {address: %s}}
    filter_chains:
    - filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: own
          use_remote_address: true
          rds: {route_config_name: firebreak.public, config_source: {ads: {}}}
          http_filters: [{name: router, typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}}]
`

func (s *setup) envoyRoutes() {
	s.err = pick(&s.OwnListener)
	socket := strings.NewReplacer(":", ", port_value: ").Replace
	listeners := s.write("listeners.yaml", "resources: []\n")
	bootstrap := s.example("envoy-bootstrap",
		"/etc/envoy/firebreak.sock", strconv.Quote(proxyconfig.EnvoySocket(listeners)),
		"/etc/envoy/firebreak-listeners.yaml", strconv.Quote(listeners))
	bootstrap += fmt.Sprintf(ownListener, socket(s.OwnListener))
	s.args = []string{
		"-c", s.write("envoy.yaml", bootstrap), "--disable-hot-restart", "--concurrency", "1", "--log-level", "warn",
		"--drain-time-s", "0", // so that a test notices a drain
	}
	s.templates = []config.Template{{From: s.write("listeners.yaml.tmpl", s.example("envoy-routes")), To: listeners}}
	s.change = func(e *config.Edge) { e.Apps = nil } // each app in it would get further clusters
}

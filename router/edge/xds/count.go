package xds

import (
	"bytes"
	"os"
	"slices"
)

// NotCounting suits catalog.Config.NotCounting. It returns "" if Envoy or a client of pools reports its
// requests. Otherwise it says why none does, with the remedy.
func (s *Server) NotCounting() string {
	clients := s.connected()
	pools := s.cfg.Pools
	switch {
	case pools != nil && pools.NotCounting() == "":
		return ""
	case slices.ContainsFunc(clients, func(c *client) bool { return !c.isLibrary.Load() }):
		return s.envoyNotCounting()
	case pools != nil && pools.HasClients():
		return pools.NotCounting()
	case len(clients) > 0:
		return "its clients are gRPC libraries, which report no requests: to have them counted, send them through a proxy"
	}
	return "no proxy is connected to it: start the proxy"
}

// envoyNotCounting goes by Envoy's listeners if the edge writes them. Otherwise only a first request shows
// that Envoy logs.
func (s *Server) envoyNotCounting() string {
	if s.cfg.ListenersFile == "" {
		if s.tries.used.Load() {
			return ""
		}
		return "its Envoy has reported no request: copy access_log and upstream_log from 'firebreak template --example envoy' into its listener"
	}
	if listeners, _ := os.ReadFile(s.cfg.ListenersFile); bytes.Contains(listeners, []byte(tryMark)) {
		return ""
	}
	return "Envoy's listeners report no requests: copy access_log and upstream_log from 'firebreak template --example envoy-routes' into your template"
}

package xds

import (
	"bytes"
	"os"
	"slices"

	"google.golang.org/grpc"
)

// counter is a service of Config.Also whose clients can report their requests.
type counter interface {
	HasClients() bool
	NotCounting() string
}

// registrar passes the service of Config.Also to the gRPC server, and notes whether it is a counter.
type registrar struct{ *Server }

func (r registrar) RegisterService(desc *grpc.ServiceDesc, service any) {
	r.also, _ = service.(counter)
	r.rpc.RegisterService(desc, service)
}

// NotCounting suits catalog.Config.NotCounting. It returns "" if Envoy or a client of pools reports its
// requests. Otherwise it says why none does, with the remedy.
func (s *Server) NotCounting() string {
	clients := s.connected()
	switch {
	case s.also != nil && s.also.NotCounting() == "":
		return ""
	case slices.ContainsFunc(clients, func(c *client) bool { return !c.isLibrary.Load() }):
		return s.envoyNotCounting()
	case s.also != nil && s.also.HasClients():
		return s.also.NotCounting()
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

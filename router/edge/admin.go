package edge

import (
	"cmp"
	"io"

	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
)

// maxScrapers limits the connections to the metrics listener, so that callers cannot use up
// the edge's file descriptors. Further ones are closed.
const maxScrapers = 256

// AdminConfig returns what the admin port serves.
func (e *Edge) AdminConfig() adminport.Config {
	return adminport.Config{
		Listen: e.cfg.Admin, Ready: e.serves, Alarms: e.remarks, Registry: e.cfg.Registry, Logger: e.cfg.Logger,
	}
}

func (e *Edge) openAdmin() (_ io.Closer, err error) {
	if e.cfg.Admin == "" {
		return nil, nil
	}
	cfg := e.AdminConfig()
	cfg.Local = e.prepareRelay()
	e.admin, err = adminport.New(cfg)
	return e.admin, err
}

// openMetrics opens the listener for other hosts. It serves what the gRPC ports of the other
// roles serve by HTTP, and so no profiles.
func (e *Edge) openMetrics() (_ io.Closer, err error) {
	if e.cfg.Metrics == "" {
		return nil, nil
	}
	id := e.cfg.Identity
	e.metrics, err = httpd.New(httpd.Config{
		Name: "metrics", Listen: e.cfg.Metrics, TLS: id.Server(accesstable.Accept(id.ID()), "http/1.1"), Secured: true,
		Handler: e.facts.Callers.Count(adminport.Public(e.AdminConfig())), Conns: maxScrapers, Logger: e.cfg.Logger,
		ConnState: closeRevoked(id),
	})
	return e.metrics, err
}

// scrapeAddress returns the host:port that Prometheus should dial, or "" for none. The router
// replaces an unspecified host by the address from which the edge calls.
func (e *Edge) scrapeAddress() string {
	if e.metrics == nil {
		return ""
	}
	return cmp.Or(e.cfg.MetricsAdvertise, e.metrics.Addr())
}

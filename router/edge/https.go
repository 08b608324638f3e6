package edge

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certwatch"
)

func (e *Edge) newCertificateWatcher() *certwatch.Watcher {
	return certwatch.New(certwatch.Config{
		Proxy: e.cfg.Proxy, Home: e.cfg.Home,
		Routes: func() *route.Table { return backend.Routes(e.catalog) },
		Certificates: func() *certdir.Set {
			set, _ := e.templates.UserFiles()
			return set
		},
		NotIssued: func() []string { return e.templates.NotIssued() },
	})
}

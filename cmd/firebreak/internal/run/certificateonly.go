package run

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
)

// certificateKeeper is the role of an edge with certificate_only. The process's agent renews the files, and
// a Go proxy reads them. The keeper follows no router and no node, so the proxy is the only one with its
// name among the canaries, in `firebreak status`, and for `firebreak wait`.
type certificateKeeper struct {
	identity    *identity.Source
	adminConfig adminport.Config
	admin       *adminport.Server // nil for none
}

func openCertificateKeeper(s process) (_ role, err error) {
	k := &certificateKeeper{identity: s.identity, adminConfig: adminport.Config{Listen: s.Admin, Registry: s.registry, Logger: s.log}}
	if s.Admin != "" {
		k.admin, err = adminport.New(k.adminConfig)
	}
	return k, err
}

// AdminConfig implements role.
func (k *certificateKeeper) AdminConfig() adminport.Config { return k.adminConfig }

// Run implements role.
func (k *certificateKeeper) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return k.identity.Run(ctx) })
	if k.admin != nil {
		g.Go(func() error { return k.admin.Run(ctx) })
	}
	return g.Wait()
}

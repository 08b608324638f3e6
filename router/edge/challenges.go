package edge

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/edge/internal/acmerelay"
)

// prepareRelay returns what the admin port must serve, so that a Caddy with ACME can pass challenges to
// other edges. It returns nil for other proxies.
func (e *Edge) prepareRelay() map[string]http.Handler {
	proxy := e.cfg.Proxy
	if proxy.Kind != "caddy" || proxy.ACME == "" || proxy.HTTP == "" || proxy.HTTPS == "" {
		return nil
	}
	cfg := acmerelay.PeersConfig{Routers: e.cfg.LearnedRouters.Or(e.cfg.Routers).Current, Exchange: e.exchangeAddresses, Logger: e.cfg.Logger}
	if e.cfg.Data != "" {
		cfg.File = filepath.Join(e.cfg.Data, "acme-peers.json")
	}
	if proxy.ACMEPeers != nil {
		cfg.Names = append([]string{}, *proxy.ACMEPeers...)
	}
	e.peers = acmerelay.OpenPeers(cfg)
	_, httpsPort, _ := net.SplitHostPort(proxy.HTTPS) // the configuration was checked
	return map[string]http.Handler{"GET " + acmerelay.Path: acmerelay.NewRelay(e.challengePeers, httpsPort)}
}

// challengePeers returns the proxies that may answer a challenge for a host. The edge's own is among them,
// because the user's default site may know the answer.
func (e *Edge) challengePeers(ctx context.Context, host string) []string {
	if !e.cfg.Proxy.Serves(strings.ToLower(host)) {
		return []string{e.cfg.Proxy.HTTP}
	}
	return append(e.peers.List(ctx), e.cfg.Proxy.HTTP)
}

func (e *Edge) exchangeAddresses(ctx context.Context, router string) ([]*routerv1.AcmeEdge, error) {
	id := e.cfg.Identity
	conn, err := rpc.Dial(router, id, identity.HasRole(id.ID().Fleet, identity.Router))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	resp, err := routerv1.NewRouterServiceClient(conn).ExchangeAcmeEdges(ctx, &routerv1.ExchangeAcmeEdgesRequest{Listen: e.cfg.Proxy.HTTP})
	return resp.GetEdges(), err
}

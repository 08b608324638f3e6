package catalog

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/host/network"
)

// Config configures a Client. Most proxies need only the first five fields.
type Config struct {
	// JoinDir is the --dir of `firebreak join --certificate-only`. The catalog reads its certificate, the
	// fleet's CAs and the routers' addresses there, and again when `firebreak run` has replaced them.
	// Without JoinDir, set Routers, and either Cert, Key and CA, or TLS.
	JoinDir string

	// Home is the region of this proxy. While at least half of an app's machines there are healthy,
	// the proxy uses no other region for that app. Without a home, all regions share the traffic,
	// so a bad deploy in any region fails requests here. With JoinDir, leave it empty: the
	// certificate has the --region of the token, and New refuses another home.
	Home string

	// Dir is the directory of the last-good file, from which a proxy starts while no router answers.
	// The proxy also notes there which rows have killed it. Empty means none.
	Dir string

	// Alive checks that the proxy works with everything that Lookup shows, for example by one
	// request through itself. It must not depend on a machine that answers. It is called after each
	// new row at home or on trial, again a second later, and every 10 s, one call at a time. See
	// AppsOnTrial. If it hangs or fails, those rows do not go abroad, and this proxy withholds them. A
	// late return still counts, so ctx ends only with Run. With nil the proxy is no canary.
	Alive func(ctx context.Context) error

	// Logger gets the catalog's log, such as why it has lost a router. Nil discards it.
	Logger *slog.Logger

	// For a proxy without JoinDir. With it, only Routers may be set, and replaces the addresses there.
	Routers []string    // host:port of the routers' gRPC, tried in an order that follows from the names of host and proxy
	Cert    string      // file with the proxy's certificate, in PEM; read again when it changes
	Key     string      // file with the certificate's key
	CA      string      // file with the fleet's certificate authorities
	TLS     *tls.Config // instead of Cert, Key and CA: with the proxy's certificate, and the authorities as RootCAs

	Client   string                // name of this proxy in the router's lists
	Locality string                // endpoints in regions of this locality come first
	Fleet    string                // empty means the fleet in the certificate
	AllApps  bool                  // watch every app of the fleet, and each one that comes later: see AllApps
	Metadata bool                  // keep the machines' metadata, for Endpoint.Metadata
	Metrics  prometheus.Registerer // nil leaves metrics unregistered

	// Failover lists in order the regions that take the traffic which Home cannot. Nil means all
	// regions, first those of the home's locality. An empty list means none.
	Failover []string

	// PrivateNetworks declares public ranges private, because a tunnel or a cloud's own network leads there.
	// A catalog with Home leaves out a machine of another region at any other public address, unless its port speaks TLS.
	PrivateNetworks []netip.Prefix

	// Routes makes the catalog keep the fleet's routes: see Client.Routes. It then watches each app
	// that has a route, or ran in Home in the last day.
	Routes bool

	// Domains limits the routes to these domains, and the names below them. Empty means all.
	Domains []string

	// MaxForeignRoutes is the number of routes at which the catalog refuses further ones from a region other
	// than Home. It removes no route. Zero means 10,000, which is also the most. It needs Home.
	MaxForeignRoutes int

	// A catalog with a Home tries the TCP ports of machines that nobody confirms, and now and then a routed
	// port in each region: see the package comment. ProbeMachines makes any catalog do so, and NoProbes none.
	ProbeMachines bool
	NoProbes      bool

	// HomeNodes are host:port of the gRPC of some nodes of Home. The catalog learns such addresses
	// from routers and nodes, and saves them in Dir. So only a first start without a router needs them.
	HomeNodes []string

	// HomeTLS replaces TLS for region nodes: those of Home, and those of Docker hosts with public addresses. Set it if
	// TLS verifies peers itself, and accepts only routers.
	HomeTLS *tls.Config

	AliveWithin time.Duration // usual limit of Alive; zero means 250 ms, and 5 s is the most
	NoCanary    bool          // never try a row: for programs that are no proxies

	// OnHang is called once Alive has hung in a trial for 10 s, or for six times AliveWithin if that is
	// longer. By then the catalog withholds the rows. Nil logs all stacks and exits with 70, so that the
	// supervisor starts the proxy again.
	OnHang func()

	// Loaded is for a proxy that does not route by Lookup, but loads a copy. It returns nil if that copy has an
	// app's machines and routes in Home as the catalog shows them now, and else the reason. It must return within
	// 2 s. A catalog with Home calls it to answer `firebreak wait`. Loaded may be nil.
	Loaded func(ctx context.Context, app string) error

	// NotCounting says why the proxy's requests are not counted, and what to do about it. It returns "" if they are,
	// and must not block. With nil, they count as counted after the first call of Client.Count or Client.Transport.
	NotCounting func() string

	// Settings is for a proxy that has settings of its own for URLs, such as logins. For `firebreak explain`, it names
	// those of a host name and a clean path, or says why they close that URL. It must not block, and may be nil.
	Settings func(host, path string) (text string, closed bool)

	// The fleet expects a catalog that it has seen, and `firebreak status` says when one is
	// missing. With Unlisted or NoCanary, it expects the catalog only after SetReport. It always
	// expects one with JoinDir.
	Unlisted bool

	// RouterList replaces Routers by a list that may change. It returns the current list, and a
	// channel that is closed at the next change. A change ends no connection: the catalog uses the
	// new list when it loses its router. The function must not block or change a list that it has
	// returned.
	RouterList func() (routers []string, changed <-chan struct{})

	// Guard is called for each connection with the peer's certificate chain. The proxy may call
	// disconnect, which does not block, when it no longer trusts that chain. The catalog calls
	// release when the connection has ended. Guard may be nil.
	Guard func(chain []*x509.Certificate, disconnect func()) (release func())

	// LockedOut returns the sorted REGION/NAME of the workers whose hosts are revoked, and a channel that is
	// closed at the next change. Only a proxy that sets TLS has a use for it. It may be nil.
	LockedOut func() (workers []string, changed <-chan struct{})
}

func (c Config) validate() error {
	var errs []error
	if len(c.Routers) == 0 && c.RouterList == nil && c.JoinDir == "" {
		errs = append(errs, errors.New("no routers are configured"))
	}
	switch {
	case c.JoinDir != "" && (c.TLS != nil || c.Cert+c.Key+c.CA != ""):
		errs = append(errs, errors.New("JoinDir has the certificate: leave out the fields Cert, Key, CA and TLS"))
	case c.JoinDir != "":
	case c.TLS != nil && c.Cert+c.Key+c.CA != "":
		errs = append(errs, errors.New("set either the fields Cert, Key and CA, or the field TLS, not both"))
	case c.TLS == nil && (c.Cert == "" || c.Key == "" || c.CA == ""):
		errs = append(errs, errors.New("set either the fields Cert, Key and CA, or the field TLS, or the field JoinDir"))
	}
	_, badDomain := c.domains()
	errs = append(errs, c.validateHome(), badDomain, c.validateMaxForeignRoutes())
	if c.AliveWithin < 0 || c.AliveWithin > maxAliveWithin {
		errs = append(errs, fmt.Errorf("AliveWithin is %v: want at most %v, or zero for the default", c.AliveWithin, maxAliveWithin))
	}
	return errors.Join(errs...)
}

// checks reports whether the catalog tries rows.
func (c Config) checks() bool { return c.Alive != nil && !c.NoCanary }

func (c Config) routers() network.Addresses { return network.Addresses(c.RouterList).Or(c.Routers) }

func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.AliveWithin = cmp.Or(c.AliveWithin, defaultAliveWithin)
	if c.OnHang == nil {
		c.OnHang = exitAfterHang
	}
	c.AllApps = c.AllApps || c.Routes // core.Scope.Narrow limits the list
	if c.Fleet == "" {
		c.Fleet = fleetOf(c.TLS)
	}
	return c
}

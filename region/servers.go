package region

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/system/firewall"
	"github.com/firebreak-dev/firebreak/internal/serve/actionlog"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/evict"
	"github.com/firebreak-dev/firebreak/region/internal/api/barrier"
	"github.com/firebreak-dev/firebreak/region/internal/api/edgequery"
	"github.com/firebreak-dev/firebreak/region/internal/api/grpcapi"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// servers accept the requests of clients and operators.
type servers struct {
	grpc           *rpc.Server
	grpcListener   net.Listener
	socket         *rpc.Server   // nil without a unix socket
	socketListener net.Listener  // nil without a unix socket
	http           *httpd.Server // nil if no address is configured
	admin          *httpd.Server // nil if no address is configured

	postgres, postgresReadOnly *postgres.Server // nil if no address is configured
}

// listen opens the gRPC listener and the unix socket.
func (s *servers) listen(cfg Config) (err error) {
	if s.grpcListener, err = cfg.Network.Listen(cfg.GRPC); err != nil {
		return fmt.Errorf("listen for gRPC: %w", err)
	}
	if cfg.Socket != "" {
		s.socketListener, err = rpc.ListenSocket(cfg.Socket)
	}
	return err
}

// newAPI returns the gRPC service, which also serves the JSON API.
func (n *Node) newAPI(rows *ledger.Ledger, reader *machinequery.Reader, waits *barrier.Barrier, edges *edgequery.Relay) *grpcapi.Server {
	service := &grpcapi.Server{
		Worker: n.cfg.Node, Ledger: rows, Drains: n.unwritable, Reader: reader, Hub: n.hub, ListEvents: n.bulkRemovals,
		SQL: n.db, Write: n.db, Live: n.liveQueries, Schemas: n.schemaFiles.Database(),
		Barrier: waits, Reseeds: n.reseeder, Recovery: n.recovery, Tables: n.tableRestorer,
		Coverage: n.readiness.Coverage, Describe: n.status.Status, Contact: n.expiry.ReportContact,
		Daemons: n.daemons, Instruct: n.handovers.Instruct, AskForList: n.handovers.AskForList,
		AppHistory: n.recorder.Record, Edges: edges, Firewall: firewall.Beside(n.cfg.Socket),
		Roster: &edgequery.Roster{Region: n.cfg.Region, Routers: n.cfg.LearnedRouters.Or(nil).Current, Dial: n.dialRouter},
	}
	service.Watches = &watch.Server{
		Hub: n.hub, Reader: reader, WaitAfter: service.WaitAfter,
		Coverage: n.readiness.Coverage, MustReconcile: n.reconciliation.MustReconcile, StatusChanged: &n.coverageChanged,
	}
	return service
}

// assembleGRPC creates the servers for the gRPC listener and the unix socket.
func (n *Node) assembleGRPC(service *grpcapi.Server, evictor *evict.Evictor, actions *actionlog.Journal) {
	cfg := n.cfg
	info := adminport.NewService(adminport.Info{
		Version: cfg.Version, Role: "region", Fleet: cfg.Fleet, Cluster: cfg.cluster(), Node: string(cfg.Node),
		Started: time.Now(), Registry: cfg.Registry, Files: cfg.SupportFiles,
	}, n.control).WithStores(func() []adminport.Shard { return []adminport.Shard{{Records: n.db}} }).
		WithWorkers(evictor.Evict)
	newServer := func(c rpc.ServerConfig) *rpc.Server {
		c.Succeeded, c.Logger, c.Metrics = actions.Record, n.log, cfg.Registry
		server := rpc.NewServer(c)
		regionv1.RegisterRegionServiceServer(server, service)
		adminv1.RegisterAdminServiceServer(server, info)
		return server
	}
	n.servers.grpc = newServer(rpc.ServerConfig{
		Identity: cfg.Identity, Callers: &n.facts.Callers,
		HTTP: adminport.Public(n.AdminConfig()),
	})
	if cfg.Finder != nil {
		issuerv1.RegisterFinderServiceServer(n.servers.grpc, cfg.Finder)
	}
	if n.servers.socketListener != nil {
		n.servers.socket = newServer(rpc.ServerConfig{Local: true, Fleet: cfg.Fleet})
	}
}

// openAdmin opens the admin listener if an address is configured.
func (n *Node) openAdmin() (err error) {
	if n.cfg.Admin == "" {
		return nil
	}
	n.servers.admin, err = adminport.New(n.AdminConfig())
	return err
}

// run calls start with the name and the loop of each server.
func (s *servers) run(start func(name string, loop func(context.Context) error)) {
	start("gRPC", func(ctx context.Context) error { return rpc.Serve(ctx, s.grpc, s.grpcListener) })
	if s.socket != nil {
		start("socket", func(ctx context.Context) error { return rpc.Serve(ctx, s.socket, s.socketListener) })
	}
	if s.admin != nil {
		start("admin", s.admin.Run)
	}
	if s.http != nil {
		start("HTTP", s.http.Run)
	}
	if s.postgres != nil {
		start("PostgreSQL", s.postgres.Run)
	}
	if s.postgresReadOnly != nil {
		start("read-only PostgreSQL", s.postgresReadOnly.Run)
	}
}

// close closes all listeners.
func (s *servers) close() (errs []error) {
	for _, server := range []*httpd.Server{s.admin, s.http} {
		if server != nil {
			errs = append(errs, server.Close())
		}
	}
	for _, server := range []*postgres.Server{s.postgres, s.postgresReadOnly} {
		if server != nil {
			errs = append(errs, server.Close())
		}
	}
	for _, listener := range []net.Listener{s.socketListener, s.grpcListener} {
		if listener != nil {
			errs = append(errs, listener.Close())
		}
	}
	return errs
}

// checkDialable returns an error if routers could not dial the advertised gRPC address.
func checkDialable(address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("gateway address: %w", err)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return fmt.Errorf("other hosts cannot connect to the gateway address %s: set the key 'grpc.advertise' to an address that they can reach", address)
	}
	return nil
}

// AdminConfig returns what the admin port serves.
func (n *Node) AdminConfig() adminport.Config {
	return adminport.Config{
		Listen: n.cfg.Admin, Ready: n.ready, Alarms: n.facts.Alarms, Registry: n.cfg.Registry, Logger: n.log,
	}
}

package run

import (
	"context"
	"fmt"
	"net/netip"
	"os"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/checkpointcmd"
	"github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/system/boot"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/configcheck"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/edge"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/xds"
)

// open opens the role that a configuration file describes.
func open(ctx context.Context, f config.File, s process) (role, error) {
	switch f := f.(type) {
	case *config.Region:
		return openRegion(ctx, f, s)
	case *config.Global:
		return openGlobal(ctx, f, s)
	case *config.Router:
		return openRouter(ctx, f, s)
	case *config.Edge:
		if f.CertificateOnly {
			return openCertificateKeeper(s)
		}
		return openEdge(f, s)
	}
	return nil, fmt.Errorf("unknown configuration type %T", f)
}

func openRegion(ctx context.Context, f *config.Region, s process) (role, error) {
	g, err := config.ParseGeneration(f.Generation)
	if err != nil {
		return nil, err
	}
	self, err := executable()
	if err != nil {
		return nil, err
	}
	probe, err := f.Gossip.ProbeInterval()
	if err != nil {
		return nil, err
	}
	var trip func(string, store.Row)
	if s.bug != "" {
		trip = poison.Trip(s.bug, poison.Kill)
	}
	return region.New(ctx, region.Config{
		Fleet: f.Fleet, Region: fleet.Region(f.Region), Node: s.worker(), Locality: f.Locality, Boot: boot.ShortID(),
		Generation: gossip.Generation{Number: g.Number, Bits: g.Bits},
		Data:       f.Data, Identity: s.identity, Seeds: s.seeds(f.Gossip), LearnedSeeds: s.learned().seeds,
		Gossip: f.Gossip.Listen, GossipAdvertise: f.Gossip.Advertise, ProbeInterval: probe, RewriteMbit: f.RewriteMbit,
		GRPC: f.GRPC.Listen, GRPCAdvertise: f.GRPC.Advertise, Socket: f.Socket, Admin: f.Admin,
		HTTP: f.HTTP.Listen, HTTPS: f.HTTP.TLS, HTTPToken: s.tokens.HTTP, HTTPEndpoint: f.HTTP.Endpoint,
		Postgres:         postgresPort(f.Postgres, s.tokens.Postgres),
		PostgresReadOnly: postgresPort(config.Postgres(f.PostgresReadOnly), s.tokens.PostgresReadOnly),
		Gateway:          f.IsGateway(s.identity.ID()), Standby: s.agent != nil && f.Gateway == nil,
		Globals: f.Globals, LearnedGlobals: s.learned().globals, LearnedRouters: s.learned().routers, Finder: s.finder(),
		CheckpointDir: f.Checkpoint.Dir, CheckpointMaxMB: f.Checkpoint.MaxMB,
		CheckpointChild: append([]string{self}, checkpointcmd.ChildCommand()...), CheckpointDrill: append([]string{self}, checkpointcmd.DrillCommand()...),
		Restore: backup.RestoreForReseed, Marker: renewal.StartedFile(f.TLS.Files()),
		Durability: durability(f.Durability), Control: f.Control, Schema: f.Schema, Trip: trip, Now: s.now,
		Logger: s.log, Registry: s.registry, Version: s.version, Network: s.network, SupportFiles: s.supportFiles(f),
	})
}

func openGlobal(ctx context.Context, f *config.Global, s process) (role, error) {
	self, err := executable()
	if err != nil {
		return nil, err
	}
	probe, err := f.Gossip.ProbeInterval()
	if err != nil {
		return nil, err
	}
	return global.New(ctx, global.Config{
		Fleet: f.Fleet, Node: s.worker(), Locality: f.Locality, Data: f.Data, Identity: s.identity,
		Gossip: f.Gossip.Listen, GossipAdvertise: f.Gossip.Advertise, ProbeInterval: probe,
		Seeds: s.seeds(f.Gossip), LearnedSeeds: s.learned().seeds,
		GRPC: f.GRPC.Listen, GRPCAdvertise: f.GRPC.Advertise, Admin: f.Admin,
		CheckpointDir: f.Checkpoint.Dir, CheckpointMaxMB: f.Checkpoint.MaxMB,
		CheckpointChild: append([]string{self}, checkpointcmd.ChildCommand()...), CheckpointDrill: append([]string{self}, checkpointcmd.DrillCommand()...),
		Control: f.Control, Durability: durability(f.Durability), BrakeObserve: f.Brake == "observe",
		Logger: s.log, Registry: s.registry, Version: s.version, Network: s.network, SupportFiles: s.supportFiles(f),
	})
}

func openRouter(ctx context.Context, f *config.Router, s process) (role, error) {
	return router.New(ctx, router.Config{
		Fleet: f.Fleet, Node: s.worker(), Locality: f.Locality, Data: f.Data, Identity: s.identity,
		GRPC: f.GRPC.Listen, GRPCAdvertise: f.GRPC.Advertise, Admin: f.Admin,
		HTTP: f.HTTP.Listen, HTTPS: f.HTTP.TLS, HTTPToken: s.tokens.HTTP, Postgres: postgresPort(f.Postgres, s.tokens.Postgres),
		Globals: f.Globals, LearnedGlobals: s.learned().globals, Routers: f.Routers, Control: f.Control, NoCanary: f.NoCanary,
		Finder: s.finder(),
		Logger: s.log, Registry: s.registry, Version: s.version, Network: s.network, Report: s.supportFiles(f),
	})
}

func openEdge(f *config.Edge, s process) (role, error) {
	templates, err := configcheck.Templates(f)
	if err != nil {
		return nil, exit.With(exit.Config, err)
	}
	dns, _ := netip.ParseAddrPort(f.DNS.Listen) // the zero value if the key is empty
	return edge.New(edge.Config{
		Identity: s.identity, Routers: f.Routers, LearnedRouters: s.learned().routers, HomeNodes: s.learned().seeds.Or(nil).Current(),
		Home: s.homeOf(f), Failover: f.FailoverList(), PrivateNetworks: f.Networks(), ProbeMachines: f.AlwaysProbes(), NoProbes: f.NeverProbes(),
		Locality: f.Locality, Data: f.Data, Apps: f.Apps, Partial: f.Partial, ShortLived: f.ShortLived,
		Proxy: backend.Proxy(f.Proxy), Templates: templates, Socket: f.Socket, Admin: f.Admin,
		Metrics: f.Metrics.Listen, MetricsAdvertise: f.Metrics.Advertise,
		XDS: f.XDS.Listen, XDSLimits: xds.Limits{Connections: uint32(f.XDS.MaxConnections), Requests: uint32(f.XDS.MaxRequests)},
		Pools: edge.Pools(f.Pools), DNS: dns, DNSDomain: f.DNS.Domain, DNSTTL: uint32(f.DNS.TTL), DNSRate: f.DNS.Rate, ResolverPort: uint16(f.DNS.PrivatePort),
		Logger: s.log, Registry: s.registry, Version: s.version,
	})
}

// executable returns the path of the running program. On Linux, that path also
// works after an upgrade has replaced the file.
func executable() (string, error) {
	const running = "/proc/self/exe"
	if _, err := os.Stat(running); err == nil {
		return running, nil
	}
	return installation.Executable()
}

func postgresPort(p config.Postgres, token string) postgres.Port {
	return postgres.Port{Listen: p.Listen, TLS: p.TLS, Token: token}
}

// postgresAddresses returns a log attribute for each open PostgreSQL port of a role.
func postgresAddresses(n role) (attrs []any) {
	add := func(key, address string) {
		if address != "" {
			attrs = append(attrs, key, address)
		}
	}
	switch n := n.(type) {
	case *region.Node:
		add("postgres", n.Addresses().Postgres)
		add("postgres_read_only", n.Addresses().PostgresReadOnly)
	case *router.Router:
		add("postgres", n.Addresses().Postgres)
	}
	return attrs
}

func durability(word string) sqlite.Durability {
	if word == "os" {
		return sqlite.OS
	}
	return sqlite.Fsync
}

package fleettest

import (
	"path/filepath"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router"
)

// Global starts a real global node. A node of the same name gets the same disk.
func (f *Fleet) Global(name string, seeds ...string) (_ global.Addresses, stop func()) {
	f.t.Helper()
	return f.GlobalAt(loopback.Host()+":0", name, seeds...)
}

// GlobalAt is Global with an address for gRPC.
func (f *Fleet) GlobalAt(address, name string, seeds ...string) (_ global.Addresses, stop func()) {
	f.t.Helper()
	n, err := global.New(f.t.Context(), global.Config{
		Fleet: Name, Node: fleet.Worker(name), Identity: f.Source(identity.ID{Role: identity.Global, Name: name}),
		Data: filepath.Join(f.Dir, name), Durability: sqlite.OS, Gossip: "127.0.0.1:0", GRPC: address, Seeds: seeds,
	})
	f.check(err)
	return n.Addresses(), f.Go(n.Run)
}

// Router starts a real router that follows a global node.
func (f *Fleet) Router(name, global string) (address string, stop func()) {
	f.t.Helper()
	return f.RouterAt("127.0.0.1:0", f.t.TempDir(), name, global)
}

// RouterAt is Router with an address for gRPC and a data directory, so that a test can restart it.
func (f *Fleet) RouterAt(address, data, name, global string) (_ string, stop func()) {
	f.t.Helper()
	n, err := router.New(f.t.Context(), router.Config{
		Fleet: Name, Node: fleet.Worker(name), Identity: f.Source(identity.ID{Role: identity.Router, Name: name}),
		Data: data, GRPC: address, Globals: []string{global}, Version: "test",
	})
	f.check(err)
	return n.Addresses().GRPC, f.Go(n.Run)
}

// Node is a real region node.
type Node struct {
	GRPC, HTTP, Gossip string // HTTP is empty unless the test has set it
	Socket             string
	Stop               func()
}

// Node starts a real gateway of generation 1-0000000000000007. change may be nil. The node is ready
// only once a test has given it the machines of its worker.
func (f *Fleet) Node(regionName, name string, change func(*region.Config)) Node {
	f.t.Helper()
	dir := shortdir.New(f.t)
	cfg := region.Config{
		Fleet: Name, Region: fleet.Region(regionName), Node: fleet.Worker(name), Gateway: true, Version: "test",
		Identity:   f.Source(identity.ID{Role: identity.Gateway, Region: regionName, Name: name}),
		Generation: gossip.Generation{Number: 1, Bits: 7},
		Data:       filepath.Join(dir, "d"), Durability: sqlite.OS,
		Gossip: "127.0.0.1:0", GRPC: "127.0.0.1:0", Socket: filepath.Join(dir, "s"),
	}
	if change != nil {
		change(&cfg)
	}
	n, err := region.New(f.t.Context(), cfg)
	f.check(err)
	at := n.Addresses()
	return Node{GRPC: at.GRPC, HTTP: at.HTTP, Gossip: at.Gossip, Socket: cfg.Socket, Stop: f.Go(n.Run)}
}

// Reconcile makes a node's worker run these machines, and no others. It waits for a node that is starting.
func (f *Fleet) Reconcile(n Node, machines ...*regionpb.Machine) {
	f.t.Helper()
	conn, err := rpc.DialSocket(n.Socket)
	f.check(err)
	defer conn.Close()
	Eventually(f.t, "the node takes the list", func() bool {
		list, err := regionpb.NewRegionServiceClient(conn).Reconcile(f.t.Context(), grpc.WaitForReady(true))
		if err != nil {
			return false
		}
		for _, m := range machines {
			_ = list.Send(&regionpb.ReconcileRequest{Part: &regionpb.ReconcileRequest_Machine{Machine: m}}) // CloseAndRecv has the error
		}
		_, err = list.CloseAndRecv()
		return err == nil
	})
}

// RouterClient returns a client of the router at an address, with the certificate of an operator.
func (f *Fleet) RouterClient(address string) routerpb.RouterServiceClient {
	f.t.Helper()
	operator := f.Source(identity.ID{Role: identity.Operator, Name: "me"})
	conn, err := rpc.Dial(address, operator, identity.HasRole(Name, identity.Router))
	f.check(err)
	f.t.Cleanup(func() { _ = conn.Close() })
	return routerpb.NewRouterServiceClient(conn)
}

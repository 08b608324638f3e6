package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/prometheus/procfs"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/fakepeer"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// peersSize is the region around the measured node, and the times of the measurement.
type peersSize struct {
	peers  int
	start  time.Duration // the cost of a start counts for this long, or until the node has joined
	settle time.Duration // from then until the rest: the node passes on what it has learned of its peers
	rest   time.Duration
}

// sizeWithPeers has a rest of one minute, in which each connection sends one keep-alive.
func sizeWithPeers(peers int) peersSize {
	return peersSize{peers: peers, start: 10 * time.Second, settle: 20 * time.Second, rest: time.Minute}
}

func amongFakePeers(ctx context.Context, r *bench.Run) error {
	return fakePeers(ctx, r, sizeWithPeers(r.Scaled(255)))
}

func amongRealPeers(ctx context.Context, r *bench.Run) error {
	return realPeers(ctx, r, sizeWithPeers(r.Scaled(29)))
}

// machinesEach is how many machines each worker has.
const machinesEach = 20

// machinesOfWorker returns the machines of worker number i. Each app has ten machines or fewer.
func machinesOfWorker(i int) (out []*regionv1.Machine) {
	for m := range machinesEach {
		out = append(out, served(appName(i/10*machinesEach+m), int64(i*machinesEach+m+1)))
	}
	return out
}

// rowsOfWorker is machinesOfWorker as rows.
func rowsOfWorker(i int) (out []table.Machine) {
	for _, m := range machinesOfWorker(i) {
		out = append(out, table.Machine{
			ID: fleet.MachineID(m.Id), App: fleet.App(m.App), State: claim.Started, Epoch: 1, Addresses: m.Addresses,
			Services: []table.Service{{Name: m.Services[0].Name, Port: m.Services[0].Port}},
		})
	}
	return out
}

func regionOnly(nodes int) devfleet.Spec {
	return devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: nodes}
}

// fakePeers measures a node whose peers all run in this process.
func fakePeers(ctx context.Context, r *bench.Run, size peersSize) error {
	var peers *fakepeer.Region
	setSeeds := func(_ devfleet.Node, file config.File) {
		file.(*config.Region).Gossip.Seeds = peers.Addresses()[max(0, size.peers-5):]
	}
	f, err := open(ctx, r, real.Config{Spec: regionOnly(1), Bare: true, Edit: setSeeds})
	if err != nil {
		return err
	}
	node := f.Plan().Nodes[0]
	if peers, err = startFakePeers(ctx, r, f, size.peers); err != nil {
		return err
	}
	m := &measuredNode{processes: f, run: r, size: size, node: node}
	m.traffic = func() (fakepeer.Traffic, error) { return peers.Traffic(), nil }
	m.connected = func(context.Context) (int, error) { return peers.Connected(), nil }
	if err := m.measure(ctx); err != nil {
		return err
	}
	if n := peers.Unanswered(); n > 0 {
		return fmt.Errorf("the node asked %d questions that package fakepeer does not imitate: add them there", n)
	}
	if n := peers.Slowed(); n > 0 {
		r.Note("%d fake peers lack CPU time and send too little: repeat this on an idle machine", n)
	}
	return nil
}

// startFakePeers returns once the peers have formed a region. The lower name of a pair dials, so half of
// their names come before the node's.
func startFakePeers(ctx context.Context, r *bench.Run, f processes, count int) (*fakepeer.Region, error) {
	node := f.Plan().Nodes[0]
	generation := f.Plan().Generations[node.Region]
	cfg := fakepeer.Config{
		Generation: gossip.Generation{Number: generation.Number, Bits: generation.Bits},
		Real:       record.Node(node.Name), Address: netip.MustParseAddrPort(node.Gossip), Machines: rowsOfWorker,
	}
	for i := range count {
		name := fmt.Sprintf("%s-%d", []string{"aaa", "zzz"}[i%2], i)
		id, err := f.Issue(identity.ID{Role: identity.Node, Region: string(node.Region), Name: name})
		if err != nil {
			return nil, err
		}
		cfg.Identities = append(cfg.Identities, id)
	}
	peers, err := fakepeer.Open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	runUntilRelease(ctx, r, peers.Run)
	return peers, awaitFor(ctx, formationLimit, 250*time.Millisecond, "the fake peers", peers.Settled)
}

// realPeers measures a node whose peers are processes. It shows how far the fake peers are from the truth.
func realPeers(ctx context.Context, r *bench.Run, size peersSize) error {
	f, err := open(ctx, r, real.Config{Spec: regionOnly(size.peers + 1), Bare: true})
	if err != nil {
		return err
	}
	nodes := f.Plan().In("iad")
	m := &measuredNode{processes: f, run: r, size: size, node: nodes[len(nodes)/2], trafficOfAll: true}
	peers := slices.DeleteFunc(nodes, func(n devfleet.Node) bool { return n == m.node })
	if err := errors.Join(f.Start(ctx, peers...), f.WaitReady(ctx, peers...)); err != nil {
		return err
	}
	for i, n := range peers {
		if err := publish(ctx, f.Daemon(n), machinesOfWorker(i)...); err != nil {
			return err
		}
	}
	m.traffic = func() (fakepeer.Traffic, error) { return loopbackShare(size.peers + 1) }
	m.connected = func(ctx context.Context) (int, error) { return size.peers, f.Ready(ctx, m.node) }
	return m.measure(ctx)
}

// loopbackShare returns the mean traffic of the nodes, if nothing else uses the loopback interface. Each
// packet counts for its sender and for its receiver.
func loopbackShare(nodes int) (fakepeer.Traffic, error) {
	self, err := procfs.Self()
	if err != nil {
		return fakepeer.Traffic{}, err
	}
	devices, err := self.NetDev()
	lo := devices["lo"]
	return fakepeer.Traffic{Packets: 2 * lo.TxPackets / uint64(nodes), Bytes: 2 * lo.TxBytes / uint64(nodes)}, err
}

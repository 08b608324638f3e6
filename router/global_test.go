package router_test

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// global is a fake global node. It knows what the regions of the world report, except for
// the regions in hidden.
type global struct {
	globalv1.UnimplementedDirectoryServiceServer
	world *world
	addr  string
	stop  func()

	mu        sync.Mutex
	hidden    map[string]bool // regions that do not confirm
	removed   string          // a region that an operator removed
	unused    string          // a region that is listed, and has never reported
	classes   map[[2]string]uint32
	braked    map[string]bool            // apps whose withdrawal the brake holds
	blank     bool                       // its disk was lost
	settings  *globalv1.RegionGeneration // of all regions
	timestamp uint64
	moved     chan struct{}
}

// report adds a region's state of an app to the directory.
func (g *global) report(region, app string) {
	r := g.world.regions[region]
	r.mu.Lock()
	n := len(r.apps[app])
	r.mu.Unlock()
	g.change(func() { g.classes[[2]string{region, app}] = uint32(appreport.ClassOf(n)) })
}

func (g *global) change(fn func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	fn()
	g.timestamp++
	close(g.moved)
	g.moved = make(chan struct{})
}

var testGeneration = &clusterv1.Generation{Number: 1, Bits: 7}

func (g *global) entries() []*globalv1.DirectoryEntry {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.blank {
		return nil
	}
	rank := []byte(fmt.Sprintf("%020d", g.timestamp+1))
	var out []*globalv1.DirectoryEntry
	if g.unused != "" {
		out = append(out, &globalv1.DirectoryEntry{Region: g.unused, Rank: rank, Generation: &globalv1.RegionGeneration{Region: g.unused, Generation: testGeneration}})
	}
	for _, name := range slices.Sorted(maps.Keys(g.world.regions)) {
		removed := name == g.removed
		out = append(out, &globalv1.DirectoryEntry{Region: name, Rank: rank, Generation: &globalv1.RegionGeneration{
			Region: name, Generation: testGeneration, Removed: removed, DrainedUntilUnixMs: g.settings.GetDrainedUntilUnixMs(),
			HomeOnly: g.settings.GetHomeOnly(), HomeOnlyNumber: g.settings.GetHomeOnlyNumber(),
		}})
		if !removed {
			out = append(out, &globalv1.DirectoryEntry{Region: name, Rank: rank, Record: g.world.record(name)})
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(g.classes), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		if k[0] == g.removed {
			continue
		}
		p := &globalv1.Presence{App: k[1], Class: g.classes[k], Stamp: 1000, Reporter: k[0] + "-w1", Generation: testGeneration}
		if p.Class == 0 {
			p.SinceUnixMs = 1
		}
		out = append(out, &globalv1.DirectoryEntry{Region: k[0], Rank: rank, Presence: p, Held: g.braked[k[1]]})
	}
	return out
}

func (w *world) record(name string) *globalv1.RegionRecord {
	r := w.regions[name]
	r.mu.Lock()
	defer r.mu.Unlock()
	return &globalv1.RegionRecord{Region: name, Generation: testGeneration, Stamp: 1000, Reporter: name + "-w1", Gateways: r.gateways, Locality: "l-" + name}
}

// confirmation returns the confirmation that a region's reporter sends, with the digest of
// the region's apps.
func (w *world) confirmation(name string) *globalv1.Confirmation {
	h := appreport.NewHasher(testFleet, fleet.Region(name))
	rec := w.record(name)
	pr := appreport.Region{Name: fleet.Region(name), Locality: rec.Locality}
	for _, g := range rec.Gateways {
		pr.Gateways = append(pr.Gateways, appreport.Gateway{Node: fleet.Worker(g.Node), Address: g.Address})
	}
	digest := h.Region(pr)
	r := w.regions[name]
	r.mu.Lock()
	defer r.mu.Unlock()
	for app, list := range r.apps {
		if len(list) > 0 {
			digest = digest.Add(h.App(fleet.App(app)))
		}
	}
	return &globalv1.Confirmation{
		Region: name, Generation: testGeneration, Reporter: name + "-w1", Algorithm: appreport.DigestAlgorithm, Digest: digest.Bytes(), AgeMs: 1,
	}
}

func (g *global) Watch(stream globalv1.DirectoryService_WatchServer) error {
	tokens, errs := make(chan uint64), make(chan error, 1)
	go func() {
		for {
			req, err := stream.Recv()
			if err != nil {
				errs <- err
				return
			}
			tokens <- req.GetToken()
		}
	}()
	if err := stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_Snapshot{Snapshot: &globalv1.DirectorySnapshot{Fleet: testFleet, Node: "g1"}}}); err != nil {
		return err
	}
	synced := false
	for {
		g.mu.Lock()
		moved := g.moved
		g.mu.Unlock()
		for _, e := range g.entries() {
			if err := stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_Entry{Entry: e}}); err != nil {
				return err
			}
		}
		if !synced {
			synced = true
			_ = stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_Synced{Synced: &globalv1.DirectorySynced{}}})
		}
		select {
		case err := <-errs:
			return err
		case <-moved:
		case token := <-tokens:
			out := &globalv1.Confirmations{Token: token}
			for _, name := range slices.Sorted(maps.Keys(g.world.regions)) {
				g.mu.Lock()
				hidden := g.hidden[name] || g.blank
				g.mu.Unlock()
				if !hidden {
					out.Confirmations = append(out.Confirmations, g.world.confirmation(name))
				}
			}
			_ = stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_Confirmations{Confirmations: out}})
		}
	}
}

package sim

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	global "github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/region/report"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// Stage is a fleet that another package directs: the regions r0 and r1 with 3 or 4 nodes
// each, two global nodes, and a router's copies of the directories. It checks no property.
// Instead it notes what each node hears, and what its store has received after each event.
//
// Every node has the bug of package poison. Not safe for concurrent use.
type Stage struct {
	*kernel.World

	fleet  *simulation
	nodes  map[fleet.Region][]*Node
	report func(Report)
	full   float64 // share of pushes that are dropped during the background script
}

// Report is a message of a reporter that has reached a global node.
type Report struct {
	report.Message
	At   string       // name of the global node
	From fleet.Region // of the sender

	// Judge passes the message to the directory of a region, stores the verdict, and answers. It
	// does nothing if the session has ended since.
	Judge func(fleet.Region) global.Verdict
}

// NewStage starts the fleet of a seed. A background script lasts for spread. The function
// arrives gets every report, and must have it judged.
func NewStage(seed uint64, spread time.Duration, arrives func(Report)) (*Stage, error) {
	f, err := newSimulation(Options{Seed: seed, Regions: 2, Nodes: 3 + int(seed/60%2), Machines: 4, Spread: spread}.withDefaults())
	if err != nil {
		return nil, err
	}
	s := &Stage{World: f.world, fleet: f, nodes: map[fleet.Region][]*Node{}, report: arrives}
	f.stage, f.bug = s, true
	s.full, s.Full = s.Full, 0
	for _, p := range f.all[:len(f.all)-len(f.globals)] {
		s.nodes[fleet.Region(p.Cluster)] = append(s.nodes[fleet.Region(p.Cluster)], &Node{Process: p.Process, proc: p, decoded: map[[2]string]decoded{}})
	}
	s.At(0, nil, f.start)
	return s, nil
}

func (s *Stage) arrive(o *reporter, m report.Message, via *subscription) {
	at := via.directory.replica.proc
	s.report(Report{Message: m, At: string(at.Name), From: fleet.Region(o.proc.Cluster), Judge: func(region fleet.Region) global.Verdict {
		if via.Broken() {
			return global.Verdict{}
		}
		shard := at.shard(string(region))
		v := shard.directory.judge(o, m, via.Session)
		s.Note("judges", shard.ID(), textOf([]any{m, v}))
		return v
	}})
}

// textOf returns a value as text, with the values behind its pointers.
func textOf(v any) []byte {
	text, err := json.Marshal(v)
	must(err)
	return text
}

// Nodes returns the nodes of a region.
func (s *Stage) Nodes(region fleet.Region) []*Node { return s.nodes[region] }

// Directory returns the router's copy of the directory of a region, once the stage runs.
func (s *Stage) Directory(region fleet.Region) *directory.Region {
	all := s.fleet.router.regions
	return all[slices.IndexFunc(all, func(c *followed) bool { return c.name == region })].copy
}

// Instant returns the router's time.
func (s *Stage) Instant() instant.Instant { return s.fleet.router.now() }

// globalsSpared lists the actions that a background script leaves out at global nodes. After
// them a global node may refuse or lack the reports of every region for a long time.
var globalsSpared = strings.Fields("clock older empty-disk old-disk damage")

// Background performs the script of the seed from now on: its work and faults in one region and
// at the global nodes, and its weather. At the end of the script it heals these faults.
func (s *Stage) Background(region fleet.Region) {
	f := s.fleet
	s.Full = s.full
	s.Net.SetWeather(storms[s.Stream("conditions").IntN(len(storms))])
	for _, a := range newScript(f) {
		cluster := f.named[a.Who].Cluster
		if cluster == string(region) || a.Kind == "weather" || cluster == "global" && !slices.Contains(globalsSpared, a.Kind) {
			s.After(a.At, nil, func() { f.perform(a) })
		}
	}
	s.After(f.opts.Spread, nil, func() {
		f.healed, s.Full = true, 0
		s.Net.Heal()
		s.Net.SetWeather(calm)
		for _, p := range slices.Concat(f.globals, f.of(string(region))) {
			p.heal()
		}
		s.Join(region)
	})
}

// Reseed restores the region of n from the copy that [Node.Copy] took. Some nodes miss the
// command. It reports false if no global node runs that could register the new generation.
func (s *Stage) Reseed(n *Node, chance *rand.Rand) bool {
	r, before := n.proc.shards[0], s.fleet.generations[n.Cluster].number
	s.fleet.beginGeneration(n.Cluster, generation{history: r.truth(r.image), image: r.image.disk}, chance)
	return s.fleet.generations[n.Cluster].number > before
}

// Join brings the nodes that missed a reseed of a region into its new generation.
func (s *Stage) Join(region fleet.Region) {
	if _, ok := s.fleet.generations[string(region)]; ok {
		s.fleet.join(string(region))
	}
}

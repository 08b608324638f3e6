package report_test

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/region/report"
)

// history simulates a region with three gateways and two global nodes, using only their
// cores, with restarts, lost sessions, unready nodes and slow replication.
type history struct {
	t    *testing.T
	seed uint64
	rand *rand.Rand
	mono time.Duration

	counts   map[fleet.App]int
	none     map[fleet.App]time.Duration // since when an app has no claim
	gateways []*gateway
	globals  []*directory.Core
	version  uint64
	gossip   []func() // rows that are being replicated between the global nodes
	quiet    bool     // no more faults
	sent     int      // presence and region messages since it was last reset
}

type gateway struct {
	name  fleet.Worker
	core  *report.Core
	ready bool
	up    []bool
	seq   []uint64
	told  []uint64
}

var historyApps = []fleet.App{"a", "b", "c", "d", "e", "f", "g", "h"}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{t: t, seed: seed, rand: rand.New(rand.NewPCG(seed, 1)), counts: map[fleet.App]int{}, none: map[fleet.App]time.Duration{}}
	for range 2 {
		c := directory.New(directory.Config{Fleet: "test", Region: "iad"})
		c.PutGeneration(generation, "1")
		h.globals = append(h.globals, c)
	}
	for i := range 3 {
		g := &gateway{name: fleet.Worker(fmt.Sprintf("n%d", i)), ready: true}
		h.gateways = append(h.gateways, g)
		h.restart(g)
	}
	return h
}

// restart replaces the core of a gateway with a new one.
func (h *history) restart(g *gateway) {
	g.core = report.New(report.Config{Fleet: "test", Region: "iad", Node: g.name, Boot: uint64(h.mono), Generation: generation, Globals: len(h.globals)})
	g.up, g.seq, g.told = make([]bool, len(h.globals)), make([]uint64, len(h.globals)), make([]uint64, len(h.globals))
}

func (h *history) now() instant.Instant {
	return instant.Of(time.Unix(1_700_000_000, 0), 0).Add(h.mono)
}

func (h *history) fatalf(format string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("seed %d at %v: %s", h.seed, h.mono, fmt.Sprintf(format, args...))
}

// step simulates a quarter of a second.
func (h *history) step() {
	h.mono += 250 * time.Millisecond
	if !h.quiet {
		h.fault()
	}
	for len(h.gossip) > 0 && (h.quiet || h.rand.IntN(3) == 0) {
		h.gossip[0]()
		h.gossip = h.gossip[1:]
	}
	for _, c := range h.globals {
		c.Tick(h.now())
	}
	for _, g := range h.gateways {
		h.drive(g)
	}
}

func (h *history) fault() {
	g := h.gateways[h.rand.IntN(len(h.gateways))]
	switch h.rand.IntN(40) {
	case 0:
		h.restart(g)
	case 1:
		g.ready = !g.ready
	case 2:
		i := h.rand.IntN(len(h.globals))
		g.up[i] = false
		g.core.Step(h.now(), report.Connected{Global: i})
	case 3, 4, 5, 6, 7, 8:
		app := historyApps[h.rand.IntN(len(historyApps))]
		n := h.rand.IntN(10) * h.rand.IntN(2)
		if n == 0 && h.counts[app] > 0 {
			h.none[app] = h.mono
		}
		h.counts[app] = n
	}
}

// drive passes the state of the region and the messages of the global nodes to a
// gateway, and delivers what it sends.
func (h *history) drive(g *gateway) {
	var candidates []fleet.Worker
	for _, o := range h.gateways {
		if o.ready {
			candidates = append(candidates, o.name)
		}
	}
	s := self()
	counts := report.Counts{}
	for _, app := range historyApps {
		if n := h.counts[app]; n > 0 && (g.ready || app < "d") { // an unready gateway lacks rows
			counts = append(counts, report.Count{App: app, Claims: n})
		}
	}
	members := report.Members{Fit: g.ready, Candidates: candidates, Gateways: s.Gateways, Locality: s.Locality, SchemaHash: s.SchemaHash}
	if g.ready { // a gateway that becomes ready first gets the rows; one that is no longer ready first learns of that
		g.core.Step(h.now(), counts)
		g.core.Step(h.now(), members)
	} else {
		g.core.Step(h.now(), members)
		g.core.Step(h.now(), counts)
	}
	for i, c := range h.globals {
		if !g.up[i] {
			if h.quiet || h.rand.IntN(8) == 0 {
				g.up[i], g.seq[i], g.told[i] = true, 0, 0
				g.core.Step(h.now(), report.Connected{Global: i, Up: true})
				g.core.Step(h.now(), h.own(g, i, true))
			}
			continue
		}
		if c.Seq() != g.seq[i] || c.ConfirmedVersion() != g.told[i] {
			g.core.Step(h.now(), h.own(g, i, false))
		}
		if h.mono%(2*time.Second) == 0 {
			g.core.Step(h.now(), report.Token{Global: i, Token: uint64(h.mono)})
		}
	}
	for _, m := range g.core.Ready() {
		h.carry(g, m)
	}
}

func (h *history) own(g *gateway, i int, whole bool) report.GlobalRows {
	c := h.globals[i]
	in := report.GlobalRows{Global: i, Full: whole, Last: true, Confirmed: c.Confirmed(h.now())}
	for _, e := range c.ChangesSince(g.seq[i], 1000) {
		if e.Presence != nil {
			in.Presence = append(in.Presence, *e.Presence)
		}
		if e.Region != nil {
			in.Region = e.Region
		}
	}
	g.seq[i], g.told[i] = c.Seq(), c.ConfirmedVersion()
	return in
}

func (h *history) carry(g *gateway, m report.Message) {
	if !g.up[m.Global] {
		return // lost with its session
	}
	c := h.globals[m.Global]
	var v directory.Verdict
	switch {
	case m.Confirmation != nil:
		h.confirm(c, *m.Confirmation)
		return
	case m.Region != nil:
		v = c.JudgeRegion(h.now(), g.name, *m.Region)
	default:
		h.checkWithdrawals(g, m.Presence)
		v = c.Judge(h.now(), g.name, m.Presence)
	}
	h.sent++
	h.version++
	for _, r := range v.Write {
		h.everywhere(m.Global, func(c *directory.Core, tail uint64) { c.Put(r, rankBytes(r.Rank, tail)) })
	}
	if v.Region != nil {
		h.everywhere(m.Global, func(c *directory.Core, tail uint64) { c.PutRegion(*v.Region, rankBytes(v.Region.Rank, tail)) })
	}
	for _, r := range v.Refused {
		g.core.Step(h.now(), report.Refused{Global: m.Global, App: r.App, Code: report.Code(r.Code), WinningStamp: r.WinningStamp, Reason: r.Reason})
	}
	g.core.Step(h.now(), report.Accepted{Global: m.Global, Records: v.Accepted()})
}

// everywhere applies a write at the ingress now, and at the other global node later.
func (h *history) everywhere(ingress int, put func(*directory.Core, uint64)) {
	version := h.version
	for i, c := range h.globals {
		if i == ingress {
			put(c, version)
			continue
		}
		h.gossip = append(h.gossip, func() { put(c, version) })
	}
}

func rankBytes(r appreport.Rank, tail uint64) string {
	b := binary.BigEndian.AppendUint64(nil, r.Generation.Number)
	b = binary.BigEndian.AppendUint64(b, r.Generation.Bits)
	b = binary.BigEndian.AppendUint64(b, r.Timestamp)
	return string(b) + string(r.Reporter) + string(binary.BigEndian.AppendUint64([]byte{0}, tail))
}

// checkWithdrawals fails the test if a node withdraws an app while it is not ready, or
// while the region has the app or had it within the hold time.
func (h *history) checkWithdrawals(g *gateway, records []appreport.Record) {
	for _, r := range records {
		if r.Class > 0 {
			continue
		}
		if !g.ready {
			h.fatalf("%s is not ready and withdraws %s", g.name, r.App)
		}
		if h.counts[r.App] > 0 {
			h.fatalf("%s withdraws %s, of which there are %d", g.name, r.App, h.counts[r.App])
		}
		if stood := h.mono - h.none[r.App]; h.none[r.App] > 0 && stood < report.Hold-500*time.Millisecond {
			h.fatalf("%s withdraws %s %v after it went", g.name, r.App, stood)
		}
	}
}

// confirm checks a confirmation: a global node whose rows match its digest misses no
// app of the region.
func (h *history) confirm(c *directory.Core, in report.Confirmation) {
	hasher := appreport.NewHasher("test", "iad")
	sum := appreport.Digest{}
	if r, ok := c.Region(); ok {
		sum = hasher.Region(r)
	}
	for _, app := range historyApps {
		if c.Class(app) > 0 {
			sum = sum.Add(hasher.App(app))
		}
	}
	if sum == in.Digest {
		for _, app := range historyApps {
			if h.counts[app] > 0 && c.Class(app) == 0 {
				h.fatalf("%s confirms a directory that lacks %s", in.Reporter, app)
			}
		}
	}
	if err := c.Confirm(h.now(), directory.Confirmation{Generation: in.Generation, Reporter: in.Reporter, Boot: in.Boot, Digest: in.Digest}); err != nil {
		h.fatalf("confirmation refused: %v", err)
	}
}

// settle stops the faults and checks that the global nodes then reach the correct
// state.
func (h *history) settle() {
	h.quiet = true
	for _, g := range h.gateways {
		g.ready = true
	}
	for range 4 * 90 {
		h.step()
	}
	for i, c := range h.globals {
		for _, app := range slices.Sorted(maps.Keys(h.counts)) {
			if got, want := c.Class(app), appreport.ClassOf(h.counts[app]); got != want {
				h.fatalf("global %d shows %s as class %d, want %d", i, app, got, want)
			}
		}
		if got := c.Confirmed(h.now()); len(got) != 1 {
			h.fatalf("global %d shows %v confirmed, want one", i, got)
		}
	}
	active := 0
	for _, g := range h.gateways {
		if g.core.Active(h.now()) {
			active++
		}
	}
	if active != 1 {
		h.fatalf("%d reporters are active", active)
	}
	h.sent = 0
	for range 4 * 60 {
		h.step()
	}
	if h.sent > 0 {
		h.fatalf("%d messages were sent with nothing to tell", h.sent)
	}
}

// Reports depend only on the region's rows and on the records of the global nodes.
// After any sequence of restarts, lost sessions and unready nodes the result is therefore
// correct.
func TestHistoriesEndWithTheTruthAndOneReporter(t *testing.T) {
	histories := 150
	for seed := range seeded.Range(t, histories) {
		h := newHistory(t, seed)
		for range 4 * 120 {
			h.step()
		}
		h.settle()
	}
}

// The number of sent records is little more than the number of changes that last longer
// than the hold time.
func TestChurnSendsNoMoreThanWhatOutlivesTheHold(t *testing.T) {
	h := newHistory(t, 1)
	h.quiet = true // no faults, only changes of apps
	for range 4 * 20 {
		h.step()
	}
	h.sent = 0
	outlived, added, writes := 0, 0, 0
	stored, differs := map[fleet.App]appreport.Class{}, map[fleet.App]int{}
	for tick := range 4 * 600 {
		for _, app := range historyApps[:3] {
			if h.rand.IntN(30) == 0 { // a deployment changes the count about every 7.5 s, and back
				if h.counts[app] = h.rand.IntN(12); h.counts[app] == 0 {
					h.none[app] = h.mono
				}
			}
		}
		before := h.globals[0].Seq()
		h.step()
		writes += int(h.globals[0].Seq() - before)
		for _, app := range historyApps[:3] {
			class := appreport.ClassOf(h.counts[app])
			switch {
			case class == stored[app]:
				differs[app] = tick
			case stored[app] == 0:
				added++
				stored[app], differs[app] = class, tick
			case tick-differs[app] >= 20:
				outlived++
				stored[app], differs[app] = class, tick
			}
		}
	}
	if floor := outlived + added; writes == 0 || float64(writes) > 1.05*float64(floor)+3 {
		t.Errorf("%d writes for %d transitions that outlived the hold and %d adds", writes, outlived, added)
	}
}

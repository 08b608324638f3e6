package contain

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/lab/sim"
	"github.com/firebreak-dev/firebreak/region/report"
	"github.com/firebreak-dev/firebreak/region/table"
)

// measure is something that is counted in both runs. It is read from stores, cores and messages,
// and never from the event's own bookkeeping.
type measure string

// Measures inside the faulted region.
const (
	commits        measure = "writes"
	peersApplied   measure = "applied by peers"
	rowsVanished   measure = "rows removed"
	poisonWithheld measure = "nodes withhold it"
	schemaWithheld measure = "records withheld"
	nodesReseeded  measure = "nodes reseeded"
	clocksAhead    measure = "clocks ahead"
	writesRefused  measure = "writes refused"
	nodesDown      measure = "nodes dead"
	forgedClaims   measure = "forged claims"
	hung           measure = "proxies hung"
	hungAtHome     measure = "hung at home"
)

// Measures of what global nodes, routers and clients have seen of the faulted region.
const (
	newApps           measure = "new apps stored at global"
	withdrawals       measure = "withdrawals stored at global"
	newGeneration     measure = "records of a new generation stored at global"
	futureRefused     measure = "reports refused"
	timestampRefused  measure = "reports with the maximum timestamp refused"
	generationRefused measure = "reports with the maximum generation refused"
	foreignRefused    measure = "reports for the other region refused"
	routerRows        measure = "rows at routers"
	routerGone        measure = "rows that vanished at routers"
	routerSawBrake    measure = "apps braked"
	routerGeneration  measure = "generation at the router"
	toldWithheld      measure = "answers that report withheld records"
	toldStale         measure = "answers from a full disk that are marked stale"
	routerUnproven    measure = "seconds without a proof at the router"
	catalogStale      measure = "catalogs that keep its endpoints as stale"
	unanswered        measure = "requests that a dead gateway left unanswered"
	contested         measure = "copies shown as contested"
)

// farAhead separates the clock of the event from those of background faults.
const farAhead = 300 * 24 * time.Hour

func (l *log) count(m measure, n int) { l.measures[m] += n }

func (l *log) peak(m measure, n int) { l.measures[m] = max(l.measures[m], n) }

// probe looks at the nodes of the faulted region, and at the router's directory of it.
func (w *world) probe() {
	now := map[measure]int{}
	for _, n := range w.Nodes(faulted) {
		now[writesRefused] += n.Refused()
		if !n.Up() {
			now[nodesDown]++
			continue
		}
		have := n.Shards[0].Store.Received()
		now[commits] += int(have.At(n.Name).Sequence)
		for _, peer := range n.Peers() {
			now[peersApplied] += int(have.At(peer.Name).Sequence)
		}
		now[nodesReseeded] += min(n.Generation, 1)
		if n.Wall().Sub(w.Epoch) > farAhead {
			now[clocksAhead]++
		}
		for _, h := range n.Withheld() {
			if h.Reason == store.ReasonSchema {
				now[schemaWithheld]++
			} else if h.Table == table.Machines {
				now[poisonWithheld]++
			}
		}
	}
	w.probeRows(now)
	d := w.Directory(faulted)
	now[routerSawBrake], now[routerGeneration] = d.BrakedApps(), int(d.Generation().Number)
	for m, n := range now {
		w.peak(m, n)
	}
	if d.AppStatus("", w.Instant()).Part.State != coverage.Pruned {
		w.count(routerUnproven, 1)
	}
}

// probeRows counts the foreign machines that the faulted region claims, and the rows that none
// of its nodes has any more. Background work ends machines, but never removes their rows.
func (w *world) probeRows(now map[measure]int) {
	has := map[fleet.MachineID]bool{}
	for _, n := range w.Nodes(faulted) {
		for _, m := range w.gateways[fleet.Worker(n.Name)].rows() {
			has[m.ID], w.everHad[m.ID] = true, true
		}
	}
	for id := range has {
		if strings.HasPrefix(string(id), string(observed)) {
			now[forgedClaims]++
		}
	}
	now[rowsVanished] = len(w.everHad) - len(has)
}

// receiveReport queues a report at its global node, and measures the verdict.
func (w *world) receiveReport(r sim.Report) {
	w.serve(r.At, r.From, len(r.Presence), func() {
		region := r.From
		if w.mutant == trustsNamedRegion && len(r.Presence) > 0 {
			region = r.Presence[0].Region
		}
		v := r.Judge(region)
		if r.From == faulted {
			w.measureVerdict(r.Message, v)
		}
		if w.mutant == pushesDetails && r.From == faulted && len(v.Write) > 0 {
			for _, n := range w.Nodes(observed) {
				if n.Up() {
					n.Hear(report.GlobalRows{Global: r.Global, Last: true, Presence: v.Write})
				}
			}
		}
	})
}

func (w *world) measureVerdict(m report.Message, v directory.Verdict) {
	for _, p := range slices.Concat(v.Write, v.MarkBraked) {
		w.touch(atGlobal, p.App, p.Class, p.BrakedSince > 0, p.Rank.Generation)
		switch {
		case p.Rank.Generation.Number > 1:
			w.count(newGeneration, 1)
		case p.Class == 0:
			w.count(withdrawals, 1)
		case !slices.Contains(apps, p.App):
			w.count(newApps, 1)
		}
	}
	if v.Region != nil {
		w.touch(atGlobal, v.Region.Gateways, v.Region.Rank.Generation)
	}
	for _, refusal := range v.Refused {
		w.touch(atGlobal, "refused", refusal.App, refusal.Code)
		if i := slices.IndexFunc(m.Presence, func(p appreport.Record) bool { return p.App == refusal.App }); i >= 0 {
			w.measureRefusal(m.Presence[i])
		}
	}
}

func (w *world) measureRefusal(p appreport.Record) {
	switch {
	case p.Region != faulted:
		w.count(foreignRefused, 1)
	case p.Rank.Generation.Number == math.MaxInt64:
		w.count(generationRefused, 1)
	case p.Rank.Timestamp == math.MaxInt64:
		w.count(timestampRefused, 1)
	case int64(p.Rank.Timestamp) > w.Epoch.Add(farAhead).UnixMilli():
		w.count(futureRefused, 1)
	}
}

// measureAnswer measures the answer to a question that was meant for a gateway of the faulted
// region. The weather alone makes gateways unready or silent, so it looks at the cause too.
func (w *world) measureAnswer(g *gateway, p coverage.Part) {
	switch {
	case p.Withheld > 0:
		w.count(toldWithheld, 1)
	case p.State == coverage.Stale && g.Refused() > 0:
		w.count(toldStale, 1)
	case p.State == coverage.Timeout && !g.Up():
		w.count(unanswered, 1)
	}
}

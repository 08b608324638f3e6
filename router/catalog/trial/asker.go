package trial

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Limits of one message.
const (
	maxWithheld = 1000
	maxSurvived = 1024
)

// Asker is one stream to a router, which asks whether the proxy has survived rows.
type Asker struct {
	trials *Trials
	watch  func(app string) bool // makes the catalog watch an app, unless the proxy would never load it

	open     map[Topic]map[follow.Key]content.Digest // no inner map is empty
	due      map[Topic]bool                          // some of open may have an answer
	declined map[Topic]bool                          // to be answered with untested, whatever their rows are
	told     uint64                                  // Trials.version of the last state
}

// NewAsker returns the Asker of a new stream, and the state for its hello. The caller closes it.
func (t *Trials) NewAsker(watch func(app string) bool) (*Asker, *routerv1.CheckState) {
	a := &Asker{
		trials: t, watch: watch, open: map[Topic]map[follow.Key]content.Digest{}, due: map[Topic]bool{}, declined: map[Topic]bool{},
		told: t.version,
	}
	t.askers = append(t.askers, a)
	return a, t.state()
}

// Close must be called when the stream has ended.
func (a *Asker) Close() {
	a.trials.askers = slices.DeleteFunc(a.trials.askers, func(other *Asker) bool { return other == a })
}

// tellAskers must be called when the proxy may have a new answer about a topic.
func (t *Trials) tellAskers(topic Topic) {
	for _, a := range t.askers {
		if a.open[topic] != nil {
			a.due[topic] = true
		}
	}
}

func (t *Trials) state() *routerv1.CheckState {
	c := &t.check
	s := &routerv1.CheckState{
		Checks: c.hasProxy, Late: !c.lateAt.IsZero(), Failure: c.failure,
		CheckUs: c.took.Microseconds(), WithinMs: t.cfg.Within.Milliseconds(),
	}
	for _, e := range slices.SortedFunc(maps.Keys(t.withheld), func(a, b *entry) int { return compareRows(a.row, b.row) }) {
		if e.newest.Data != "" && len(s.Withheld) < maxWithheld {
			s.Withheld = append(s.Withheld, &routerv1.WithheldRow{
				Region: e.row.Region, App: e.row.App, Worker: string(e.row.Worker), Id: string(e.row.ID), AgeMs: t.now.Sub(e.since).Milliseconds(),
			})
		}
	}
	return s
}

// Step processes a message of the router, and reports whether it was about trials.
func (a *Asker) Step(resp *routerv1.WatchResponse) bool {
	topic := Topic{resp.GetRegion(), resp.GetApp()}
	switch e := resp.GetEvent().(type) {
	case *routerv1.WatchResponse_Trial:
		a.ask(topic, e.Trial.GetRows())
	case *routerv1.WatchResponse_Release:
		a.trials.release(Row{topic, follow.Key{Worker: fleet.Worker(e.Release.GetWorker()), ID: fleet.MachineID(e.Release.GetId())}})
	default:
		return false
	}
	return true
}

func (a *Asker) ask(topic Topic, rows []*routerv1.RowVersion) {
	open := a.open[topic]
	if open == nil {
		open = map[follow.Key]content.Digest{}
	}
	for _, row := range rows {
		k := follow.Key{Worker: fleet.Worker(row.GetWorker()), ID: fleet.MachineID(row.GetId())}
		open[k] = content.Digest(row.GetDigest())
		if row.GetDigest() == 0 {
			delete(open, k)
		}
	}
	delete(a.open, topic)
	switch {
	case topic.App == "":
		a.declined[topic] = true
	case len(open) > 0:
		a.open[topic] = open
		a.due[topic] = true
	}
}

// Take returns the requests to send now.
func (a *Asker) Take() (out []*routerv1.WatchRequest) {
	if t := a.trials; a.told != t.version {
		a.told = t.version
		out = append(out, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Check{Check: t.state()}})
	}
	if len(a.due)+len(a.declined) == 0 {
		return out
	}
	answer := func(topic Topic, answer *routerv1.TrialAnswer) {
		answer.Region = topic.Region
		answer.App = topic.App
		out = append(out, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_TrialAnswer{TrialAnswer: answer}})
	}
	for _, topic := range slices.SortedFunc(maps.Keys(a.due), compareTopics) {
		if a.open[topic] != nil && !a.watch(topic.App) {
			delete(a.open, topic)
			a.declined[topic] = true
		}
		rows := a.takeAnswered(topic)
		if len(rows) > 0 && a.trials.untested[topic] {
			a.declined[topic] = true
			continue
		}
		for some := range slices.Chunk(rows, maxSurvived) {
			answer(topic, &routerv1.TrialAnswer{Survived: some})
		}
	}
	for _, topic := range slices.SortedFunc(maps.Keys(a.declined), compareTopics) {
		answer(topic, &routerv1.TrialAnswer{Untested: true})
	}
	a.due = map[Topic]bool{} // a cleared map would keep its size
	a.declined = map[Topic]bool{}
	return out
}

// takeAnswered returns the open rows of a topic that the proxy has, and whose trial is over.
func (a *Asker) takeAnswered(topic Topic) (rows []*routerv1.RowVersion) {
	t := a.trials
	for _, k := range slices.SortedFunc(maps.Keys(a.open[topic]), follow.Compare) {
		row := Row{topic, k}
		isOver := !t.Has(row) || t.get(row).unused && t.untested[topic]
		if digest := a.open[topic][k]; isOver && t.cfg.Catalog.Served(row).Digest.Covers(digest) {
			rows = append(rows, &routerv1.RowVersion{Worker: string(k.Worker), Id: string(k.ID), Digest: uint32(digest)})
			delete(a.open[topic], k)
		}
	}
	if len(a.open[topic]) == 0 {
		delete(a.open, topic)
	}
	return rows
}

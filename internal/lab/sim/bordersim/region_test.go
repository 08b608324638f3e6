package bordersim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
	"github.com/firebreak-dev/firebreak/router/follow"
)

var workers = []fleet.Worker{"w0", "w1", "w2"}

// harm is what a row does to a checking proxy that has it in a pool.
type harm string

const (
	harmless   harm = "good"
	crashes    harm = "crashes"
	hangs      harm = "hangs"
	diesLater  harm = "kills 20 ms after the check"
	hangsOnUse harm = "hangs at the app's first request"
)

// content is what a proxy loads of a row. Its number is in the machine's metadata.
type content struct {
	number int
	row    trial.Row
	port   uint32
	harm   harm
	at     time.Duration

	hasSlept bool
	untried  bool                      // see notePassed
	victims  []*proxy                  // abroad
	deserted map[*router]time.Duration // since when a foreign proxy that has got it on trial is away
}

func (c *content) String() string {
	if c == nil {
		return "nothing"
	}
	return fmt.Sprintf("#%d (%s/%s/%s/%s:%d, %s)", c.number, c.row.Region, c.row.App, c.row.Worker, c.row.ID, c.port, c.harm)
}

// write is one change of a row.
type write struct {
	*content
	asleep, ended bool
	at            time.Duration
}

// served returns what a proxy should have in its pool. That is nil for the zero write.
func (w write) served() *content {
	if w.asleep || w.ended {
		return nil
	}
	return w.content
}

// nodeRow returns the write as a node sends it.
func (w write) nodeRow(at follow.Positions) core.NodeRow {
	row := core.NodeRow{Position: at[w.row.Worker]}
	if w.ended {
		row.Gone = &regionv1.MachineGone{Worker: string(w.row.Worker), Id: string(w.row.ID), Ended: true}
		return row
	}
	row.Machine = &regionv1.Machine{
		Worker: string(w.row.Worker), Id: string(w.row.ID), App: w.row.App, Addresses: []string{"10.0." + strings.TrimPrefix(w.row.Region, "r") + ".1"},
		Services: []*regionv1.Service{{Name: "http", Protocol: "tcp", Port: w.port}}, Metadata: fmt.Sprintf(`{"content":%d}`, w.number),
		State: regionv1.MachineState_MACHINE_STATE_STARTED, Epoch: 1, Current: true, Routable: !w.asleep,
	}
	if w.asleep {
		row.Machine.State = regionv1.MachineState_MACHINE_STATE_STOPPING
		row.Machine.Metadata = fmt.Sprintf(`{"content":%d,"firebreak":{"asleep":true}}`, w.number)
	}
	return row
}

// region has the truth: all writes of its workers. Each of its nodes has some of the first.
type region struct {
	world *world
	name  string
	log   []write
	nodes []*node

	misledAt time.Duration // when a node last called itself ready, although it lacked a write for patience.LostWrite
}

func newRegion(w *world, name string) *region {
	r := &region{world: w, name: name}
	for i := range 3 {
		r.nodes = append(r.nodes, newNode(r, fmt.Sprint(name, "-node", i)))
	}
	return r
}

func (r *region) runs(app string) bool {
	switch app {
	case everywhere:
		return true
	case inSecond:
		return r.name == "r1"
	}
	return r.name == "r0"
}

// lastWrites returns the last write of each row of an app among some writes. Ends come last.
func lastWrites(log []write, app string) []write {
	last := map[trial.Row]write{}
	for _, w := range log {
		if w.row.App == app {
			last[w.row] = w
		}
	}
	rank := map[bool]int{true: 1}
	return slices.SortedFunc(maps.Values(last), func(a, b write) int {
		return cmp.Or(rank[a.ended]-rank[b.ended], a.number-b.number)
	})
}

// machines returns the machines of an app that have not ended.
func (r *region) machines(app string) []write {
	return slices.DeleteFunc(lastWrites(r.log, app), func(w write) bool { return w.ended })
}

// positions returns those of the workers after so many writes.
func (r *region) positions(writes int) follow.Positions {
	all := follow.Positions{}
	for _, worker := range workers {
		all[worker] = claim.Position{Boot: 1, Sequence: 1}
	}
	for _, w := range r.log[:writes] {
		all[w.row.Worker] = claim.Position{Boot: 1, Sequence: all[w.row.Worker].Sequence + 1}
	}
	return all
}

func (r *region) append(w write) {
	w.at = r.world.Now()
	r.world.tracef("WRITE %v, asleep %v, ended %v", w.content, w.asleep, w.ended)
	w.hasSlept = w.hasSlept || w.asleep
	r.log = append(r.log, w)
	for _, n := range r.nodes {
		r.world.After(n.lag, nil, n.catchUp)
	}
}

// put gives a row new content.
func (r *region) put(row trial.Row, port uint32, h harm, asleep bool) *content {
	w := r.world
	c := &content{number: len(w.contents), row: row, port: port, harm: h, at: w.Now(), deserted: map[*router]time.Duration{}}
	w.contents = append(w.contents, c)
	r.append(write{content: c, asleep: asleep})
	return c
}

// start starts a new machine.
func (r *region) start(app string, h harm) *content {
	n := r.world.number()
	k := follow.Key{Worker: pick(r.world, workers...), ID: fleet.MachineID(fmt.Sprint("m", n))}
	return r.put(trial.Row{Topic: trial.Topic{Region: r.name, App: app}, Key: k}, n, h, false)
}

func (r *region) end(machines ...write) {
	for _, m := range machines {
		r.append(write{content: m.content, ended: true})
	}
}

package fault

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Sample is what the nodes have counted until some moment.
type Sample struct {
	At    time.Time
	Nodes map[string]Count // by nameOf
}

// Count is what one node has counted since its start, or between two samples. It may also be
// the sum over a region.
type Count struct {
	Rows        int64 `json:"rows"`              // changes of machine rows that nodes have shown
	Unasked     int64 `json:"unasked_rows"`      // those beyond what the region's daemons can have caused
	Bytes       int64 `json:"bytes"`             // sent to peers by region nodes
	Unexplained int64 `json:"unexplained_bytes"` // those beyond what the rows and the time can have cost
	Restarts    int64 `json:"restarts"`          // ends of nodes
	ApplyErrors int64 `json:"apply_errors"`      // deliveries that a store rejected
	Withheld    int64 `json:"withheld"`          // records that are not visible

	Errors int64 `json:"request_errors"` // failed requests to machines of the region

	Owners map[string]int64 `json:"-"` // rows by the worker that owns them, as nameOf
	silent bool             // the node did not answer: its metrics are not known
}

// What traffic may cost, with room above what was measured: some 190 bytes for
// a row that shows at a node, and 250 for a node and second.
const (
	bytesPerRow    = 800
	bytesPerSecond = 2 << 10
	bytesAnyway    = 64 << 10
)

// explained returns how many bytes this many rows can have cost in this time.
func (c Count) explained(nodes int, lasted time.Duration) int64 {
	return bytesAnyway + c.Rows*bytesPerRow + int64(float64(nodes)*lasted.Seconds()*bytesPerSecond)
}

func (c Count) plus(o Count) Count {
	c.Rows, c.Unasked, c.Bytes = c.Rows+o.Rows, c.Unasked+o.Unasked, c.Bytes+o.Bytes
	c.Restarts, c.ApplyErrors, c.Withheld = c.Restarts+o.Restarts, c.ApplyErrors+o.ApplyErrors, c.Withheld+o.Withheld
	c.Errors += o.Errors
	return c
}

// since returns what was counted after an earlier sample. A lower counter means that the
// process has restarted and counts from zero.
func (c Count) since(before Count) Count {
	grown := func(now, then int64) int64 {
		if now < then {
			return now
		}
		return now - then
	}
	out := Count{
		Rows: grown(c.Rows, before.Rows), Unasked: max(0, c.Unasked-before.Unasked), Bytes: grown(c.Bytes, before.Bytes),
		Restarts: grown(c.Restarts, before.Restarts), ApplyErrors: grown(c.ApplyErrors, before.ApplyErrors),
		Withheld: c.Withheld, Errors: grown(c.Errors, before.Errors), Owners: map[string]int64{},
	}
	if c.silent || before.silent {
		out.Bytes, out.ApplyErrors = 0, 0
	}
	for owner, n := range c.Owners {
		if d := grown(n, before.Owners[owner]); d > 0 {
			out.Owners[owner] = d
		}
	}
	return out
}

// touched lists the signs of a fault: whatever ordinary traffic does not cause.
func (c Count) touched() []string {
	var out []string
	for _, x := range []struct {
		n    int64
		what string
	}{
		{c.Unasked, "rows changed that none of its worker daemons wrote"},
		{c.Unexplained, "more bytes were sent than its traffic explains"},
		{c.Errors, "requests failed"},
		{c.Restarts, "nodes exited"},
		{c.ApplyErrors, "deliveries were rejected"},
		{c.Withheld, "records are withheld"},
	} {
		if x.n > 0 {
			out = append(out, fmt.Sprintf("%d %s", x.n, x.what))
		}
	}
	return out
}

// Meter counts what happens at each node: rows as watches show them, and the node's
// metrics. Safe for concurrent use.
type Meter struct {
	Plan    devfleet.Plan
	Ends    func(devfleet.Node) int                                          // number of times that a node has ended; required
	Told    func(devfleet.Place) int64                                       // rows that a worker's daemon may have changed so far; required
	Metrics func(context.Context, devfleet.Node) (map[string]float64, error) // by name with labels; required
	Errors  func(fleet.Region) int64                                         // failed requests to machines of a region; nil for none

	mu    sync.Mutex
	nodes map[devfleet.Place]*rows
}

// rows is what one node's watch has shown.
type rows struct {
	last   map[string]uint64       // by key of the row: its content
	owners map[fleet.Worker]uint64 // changes by owner
}

// Row counts a row of fleet_machines that a node shows. Content differs for each version of
// the row. The same version does not count again, as when a watch is repeated.
func (m *Meter) Row(at devfleet.Place, owner fleet.Worker, id fleet.MachineID, content uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.nodes == nil {
		m.nodes = map[devfleet.Place]*rows{}
	}
	r := m.nodes[at]
	if r == nil {
		r = &rows{last: map[string]uint64{}, owners: map[fleet.Worker]uint64{}}
		m.nodes[at] = r
	}
	key := string(owner) + "/" + string(id)
	if was, ok := r.last[key]; ok && was == content {
		return
	}
	r.last[key] = content
	r.owners[owner]++
}

// Sample returns what was counted so far. A node that does not answer has no
// bytes in it.
func (m *Meter) Sample(ctx context.Context) Sample {
	s := Sample{Nodes: map[string]Count{}}
	all := devfleet.Ask(ctx, m.Plan.Of(devfleet.Region), m.Metrics)
	s.At = time.Now()
	for _, n := range all {
		c := countOf(n.View)
		c.silent = n.Err != nil
		c.Restarts = int64(m.Ends(n.Of))
		m.addRows(n.Of, &c)
		s.Nodes[nameOf(n.Of)] = c
	}
	for _, site := range m.Plan.Spec.Where() { // counts of a whole site are put at its first node
		nodes := m.Plan.At(site)
		first := s.Nodes[nameOf(nodes[0])]
		first.Unasked = m.unasked(nodes, s)
		if m.Errors != nil {
			first.Errors = m.Errors(site)
		}
		s.Nodes[nameOf(nodes[0])] = first
	}
	return s
}

// countOf reads a node's metrics.
func countOf(metrics map[string]float64) (c Count) {
	for name, v := range metrics {
		name, labels, _ := strings.Cut(name, "{")
		switch {
		case name == "firebreak_mesh_bytes_sent_total":
			c.Bytes += int64(v)
		case name == "firebreak_store_withheld_records":
			c.Withheld += int64(v)
		case name == "firebreak_store_deliveries_total" && strings.Contains(labels, `outcome="rejected"`):
			c.ApplyErrors += int64(v)
		}
	}
	return c
}

func (m *Meter) addRows(n devfleet.Node, c *Count) {
	c.Owners = map[string]int64{}
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.nodes[n.Place()]
	if r == nil {
		return
	}
	for _, owner := range m.Plan.In(n.Region) {
		k := int64(r.owners[owner.Name])
		c.Owners[nameOf(owner)] = k
		c.Rows += k
	}
}

// unasked returns how many row changes a node of a site has shown beyond those that the
// site's daemons have asked for.
func (m *Meter) unasked(site []devfleet.Node, s Sample) int64 {
	most, told := int64(0), int64(0)
	for _, at := range site {
		shown := int64(0)
		for _, owner := range site {
			shown += s.Nodes[nameOf(at)].Owners[nameOf(owner)]
		}
		most = max(most, shown)
		told += m.Told(at.Place())
	}
	return max(0, most-told)
}

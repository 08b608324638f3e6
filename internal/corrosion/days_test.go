package corrosion_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

var seeds = flag.Int("seeds", 3, "number of seeds of TestTheDaysOfAMoveLoseNoWrite")

// Two regions go through the guide's days, without its pauses, and also if a comparison fails. Writers
// and the other followers act between any two requests of a follower, and followers crash there.
func TestTheDaysOfAMoveLoseNoWrite(t *testing.T) {
	t.Parallel()
	for seed := range seeded.Range(t, *seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, seed)
			for step := range 130 {
				if step == 15 || step == 40 { // day 4 of a region
					r := w.regions[step/40]
					w.checkCompare(r)
					r.moved = true
				}
				if step == 90 && seed%3 == 2 { // as after an upgrade, or at another node
					w.regions[0].node.Exec("DELETE FROM _agreed_hosts; DELETE FROM _followed_versions")
					w.forgotten = len(w.writes)
				}
				w.step()
				w.checkOrder()
			}
			w.finish()
		})
	}
}

// world is a cluster of Corrosion and two regions.
type world struct {
	t       *testing.T
	random  *rand.Rand
	agent   *corrosiontest.Agent // writers and followers use it
	late    *corrosiontest.Agent // takes writes while it is cut off
	stale   *corrosiontest.Agent // is behind; a follower is sent to it by mistake
	regions [2]*site
	ledger

	away  map[string]bool   // rows that only the late agent has written; others leave them alone
	seen  map[[2]string]int // by side and row: the write that checkOrder has found last
	last  string            // the row that was written last
	depth int               // followers that are inside a step
	calm  bool              // nothing happens between the requests of a follower
}

type site struct {
	move
	name      string
	moved     bool                  // its writers use the node
	followers [3]*corrosion.Stepper // --from, --to and a second --from; nil after a crash
	busy      [3]bool
}

func newWorld(t *testing.T, seed uint64) *world {
	agents := corrosiontest.StartCluster(t, corrosiontest.Config{
		Schema: "CREATE TABLE hosts (id TEXT NOT NULL PRIMARY KEY, region TEXT, seen INTEGER)"}, 3)
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 0)), agent: agents[0], late: agents[1], stale: agents[2], away: map[string]bool{}, seen: map[[2]string]int{}}
	for i, name := range []string{"iad", "ord"} {
		w.regions[i] = &site{move: newMove(t, w.agent, fleettest.StartDatabase(t)), name: name}
		w.regions[i].once(w.regions[i].filter()).ends(0)
		for range 4 {
			w.insert(w.agent, name)
		}
	}
	return w
}

func (r *site) filter() option { return where("hosts: region = '" + r.name + "'") }

func (w *world) step() {
	r := w.regions[w.random.IntN(2)]
	switch n := w.random.IntN(100); {
	case n < 45:
		direction := w.clientWrite(r)
		if w.random.IntN(4) > 0 {
			w.follow(r, direction)
		}
	case n < 80:
		w.follow(r, w.random.IntN(2))
	case n < 85:
		w.lateWrite(r)
	case n < 88:
		w.reunite()
	case n < 96:
		w.followStale(r)
	default:
		w.checkCompare(r)
	}
}

var errCrash = errors.New("crash")

// follow lets a follower sweep, or handle an event about the last written row.
func (w *world) follow(r *site, direction int) {
	if !r.moved {
		direction = 0
	}
	if r.busy[direction] {
		return
	}
	if r.followers[direction] == nil {
		s := r.stepper(w.between, r.filter(), []option{forward, back, forward}[direction])
		r.followers[direction] = &s
	}
	r.busy[direction], w.depth = true, w.depth+1
	var err error
	if w.calm || w.depth == 1 && w.random.IntN(3) == 0 {
		err = r.followers[direction].Sweep(w.t.Context())
	} else {
		err = r.followers[direction].Changed(w.t.Context(), w.last)
	}
	r.busy[direction], w.depth = false, w.depth-1
	if errors.Is(err, errCrash) {
		r.followers[direction] = nil
	} else if err != nil {
		w.t.Fatal(err)
	}
}

// between runs between two requests of a follower. Most happens around its writes.
func (w *world) between(point string) error {
	if w.calm || w.depth > 1 || strings.HasPrefix(point, "read") && w.random.IntN(8) > 0 {
		return nil
	}
	for _, r := range w.regions {
		if !r.busy[0] && !r.busy[1] {
			continue
		}
		if r.moved && strings.HasPrefix(point, "write") && w.random.IntN(5) == 0 { // a race for the row
			target := map[string]place{"write Corrosion": w.agent, "write Firebreak": nodePlace{r.node}}[point]
			w.writeAt(target, r, func(id string) bool { return id == w.last && !w.away[id] })
			return nil
		}
		if r.busy[0] && w.random.IntN(2) == 0 {
			w.follow(r, 2)
		}
		if w.random.IntN(3) == 0 {
			w.clientWrite(r)
		} else if r.moved && w.random.IntN(3) == 0 {
			w.takeBack(r)
		}
		if w.random.IntN(2) == 0 {
			w.follow(r, 0)
			w.follow(r, 1)
		}
	}
	if w.random.IntN(10) == 0 {
		return errCrash
	}
	return nil
}

func (w *world) followStale(r *site) {
	if w.random.IntN(3) == 0 {
		w.stale.Pull(w.agent)
	}
	m := r.move
	m.agent = w.stale
	err := m.stepper(func(string) error { return nil }, r.filter()).Sweep(w.t.Context())
	if err != nil && !errors.Is(err, corrosion.ErrBehind) {
		w.t.Fatal(err)
	}
}

// clientWrite writes a row of a region, and returns the direction that copies it. After day 4, some
// writers still use Corrosion.
func (w *world) clientWrite(r *site) (direction int) {
	var at place = w.agent
	if r.moved && w.random.IntN(3) > 0 {
		at, direction = nodePlace{r.node}, 1
	}
	w.writeAt(at, r, func(id string) bool { return !w.away[id] })
	return direction
}

// takeBack deletes a row that was just inserted. The node then looks as if nothing had happened.
func (w *world) takeBack(r *site) {
	at := nodePlace{r.node}
	if h, there := hostsAt(at)[w.last]; there && h.region == r.name && w.writes[h.write].parent < 0 && !w.away[w.last] {
		w.delete(at, h)
	}
}

func (w *world) delete(at place, h host) {
	n := w.add(write{id: w.last, at: at}, h.write)
	if _, atNode := at.(nodePlace); atNode {
		w.seen[[2]string{h.region, w.last}] = n
	}
	at.Exec(fmt.Sprintf("DELETE FROM hosts WHERE id = '%s'", w.last))
}

// lateWrite writes at the agent that is cut off. It chooses no row that others have written since,
// because Corrosion itself would drop one of the two writes.
func (w *world) lateWrite(r *site) {
	w.writeAt(w.late, r, func(id string) bool {
		leaves := w.leaves(id)
		return len(leaves) == 1 && leaves[0] == hostsAt(w.late)[id].write
	})
	w.away[w.last] = true
}

func (w *world) reunite() {
	w.agent.Pull(w.late)
	w.late.Pull(w.agent)
	clear(w.away)
}

func (w *world) insert(at place, region string) {
	w.last = fmt.Sprint("h", len(w.writes))
	at.Exec(fmt.Sprintf("INSERT INTO hosts VALUES ('%s', '%s', %d)", w.last, region, w.add(write{id: w.last, at: at, region: region}, -1)))
}

func (w *world) writeAt(at place, r *site, allowed func(id string) bool) {
	rows := hostsAt(at)
	maps.DeleteFunc(rows, func(id string, h host) bool { return h.region != r.name || !allowed(id) })
	n := w.random.IntN(10)
	if n < 3 || len(rows) == 0 {
		w.insert(at, r.name)
		return
	}
	if _, there := rows[w.last]; !there || w.random.IntN(3) == 0 {
		w.last = slices.Sorted(maps.Keys(rows))[w.random.IntN(len(rows))]
	}
	next := write{id: w.last, at: at, region: r.name}
	if n < 4 {
		w.delete(at, rows[w.last])
		return
	} else if n < 6 {
		next.region = map[string]string{"iad": "ord", "ord": "iad"}[r.name]
	}
	at.Exec(fmt.Sprintf("UPDATE hosts SET region = '%s', seen = %d WHERE id = '%s'", next.region, w.add(next, rows[w.last].write), w.last))
}

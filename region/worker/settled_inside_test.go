package worker

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

func TestAChangeUnsettlesOnlyItsOwnEntry(t *testing.T) {
	h := restarted(&host{}, Source{Name: "test", Verify: true})
	list := []Machine{{ID: "a", App: "web"}, {ID: "b", App: "web"}}
	settle(h, list)
	settle(h, []Machine{list[0], {ID: "b", App: "web", Image: "2"}})
	if got := slices.Collect(maps.Keys(h.unsettled)); !slices.Equal(got, []string{"b"}) {
		t.Errorf("the loop visits %v", got)
	}
}

func TestSkippingSettledEntriesChangesNoResult(t *testing.T) {
	for seed := range uint64(30) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		sources := []Source{{Name: "one", Verify: true, Shared: seed%2 == 0}, {Name: "two"}}
		skipping := restarted(&host{}, sources...)
		thorough := restarted(&host{}, sources...)
		lists := map[string][]Machine{}
		now := time.Unix(1e9, 0)
		for step := range 200 {
			now = now.Add(time.Duration(rnd.IntN(30)) * time.Second)
			happen := randomEvent(rnd, lists, now)
			for _, h := range []*host{skipping, thorough} {
				thorough.unsettleAll()
				happen(h)
				h.advance(now)
				for _, e := range h.toPublish(now) {
					h.published(e, now)
				}
				h.withdrawn(h.toWithdraw())
			}
			thorough.unsettleAll()
			if diff := cmp.Diff(resultsOf(thorough), resultsOf(skipping)); diff != "" {
				t.Fatalf("seed %d, step %d (-thorough +skipping):\n%s", seed, step, diff)
			}
			if counted := skipping.sources[0].entries + skipping.sources[1].entries; counted != len(skipping.entries) {
				t.Fatalf("seed %d, step %d: the sources count %d of %d entries", seed, step, counted, len(skipping.entries))
			}
		}
	}
}

// resultsOf returns what the loop reads of a host.
func resultsOf(h *host) []string {
	out := []string{fmt.Sprint(h.problems(), h.waits(), h.isCompared(), h.isCurrent())}
	for _, row := range h.rows {
		out = append(out, row.String())
	}
	for id, e := range h.unsettled {
		if e.probe != (probe{}) || e.watchedDoubt() != nil || e.watchedLife() != (life{}) {
			out = append(out, "a task for "+id)
		}
	}
	slices.Sort(out)
	return out
}

// randomEvent returns an event of a source, a check or the node. It keeps the sources' lists in lists.
func randomEvent(rnd *rand.Rand, lists map[string][]Machine, now time.Time) func(*host) {
	source := []string{"one", "two"}[rnd.IntN(2)]
	id := fmt.Sprint("m", rnd.IntN(6))
	list := slices.DeleteFunc(slices.Clone(lists[source]), func(m Machine) bool { return m.ID == id })
	switch rnd.IntN(16) {
	case 0, 1:
		return func(h *host) { h.sourceFailed(source, errors.New("no answer")) }
	case 2:
		return func(h *host) { h.supersede(&regionv1.SupersededInstruction{Id: id}, now) }
	case 3: // an operator withdraws it
		return func(h *host) {
			h.setRows(slices.DeleteFunc(slices.Collect(maps.Values(h.rows)), func(m *regionv1.Machine) bool { return m.Id == id }), false)
		}
	case 4:
		return func(h *host) {
			if e := h.entries[id]; e != nil && e.probe != (probe{}) {
				e.checked(check.Result{Status: check.Passing})
			}
		}
	case 5: // it has ended
	case 6:
		list = nil
	case 7:
		list = append(list, Machine{ID: id, Err: errors.New("invalid"), Keep: true})
	case 8:
		list = []Machine{{ID: id, Err: errors.New("forbidden"), KeepPrefix: "m"}}
	default:
		m := Machine{
			ID: id, App: fmt.Sprint("app", rnd.IntN(2)), Addresses: []string{"192.0.2.1"}, Services: []Service{{Port: 80 + rnd.IntN(2)}},
			State: []State{Running, Started, Started, Terminating}[rnd.IntN(4)], Health: []Health{Passing, Passing, Failing}[rnd.IntN(3)],
		}
		if rnd.IntN(4) == 0 {
			m.Check.Kind = check.TCP
			m.Boot = id // so it is no other machine under a new name
		}
		list = append(list, m)
	}
	lists[source] = list
	return func(h *host) { h.sourceListed(source, list, 0) }
}

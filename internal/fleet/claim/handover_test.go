package claim_test

import (
	"hash/maphash"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// An outcome is identified by its first letter. Capital letters are faults; small letters
// are limits that the package comment accepts.

// judge returns what is wrong with a quiet state, in which nothing more happens by itself.
func (m *model) judge(s *state) (out []string) {
	shown, contested := m.shown(s.union())
	live, hidden, dead := 0, 0, false
	for w := range workers {
		is := shown>>w&1 == 1
		if s.Runs[w] > 0 {
			live++
			if !is {
				hidden++
			}
		} else if is {
			dead = true
		}
	}
	switch {
	case s.Gone && live > 0 && s.Back:
		out = append(out, "Y: a destroyed machine came back with its whole host")
	case s.Gone && live > 0 && contested:
		out = append(out, "x: a destroyed machine runs, and is marked")
	case s.Gone && live > 0:
		out = append(out, "E: a destroyed machine runs")
	case s.Gone:
	case live == 0 && !s.Excused && s.Used.Destroy == 0:
		out = append(out, "A: no copy runs")
	case live == 1 && hidden == 1:
		out = append(out, "C: the only copy is hidden")
	case live >= 2 && contested:
		out = append(out, "z: two copies run, contested")
		if !m.resolves(s) {
			out = append(out, "D: one command does not end that")
		}
	case live >= 2 && hidden > 0 && m.moves(s):
		out = append(out, "w: the source of a move abroad runs on, hidden")
	case live >= 2:
		out = append(out, "B: two copies run, unmarked")
	}
	if dead {
		out = append(out, "H: a claim is shown of a copy that does not run")
	}
	return out
}

func (m *model) moves(s *state) bool {
	for w := range workers {
		if s.Runs[w] == 2 && s.row(w, w).To > 0 {
			return true
		}
	}
	return false
}

// resolves reports whether one command can resolve a contested machine: within a region, a
// take-over at any of the running copies must leave exactly that one, if no further fault
// happens.
func (m *model) resolves(s *state) bool {
	calm := *m
	calm.May = budget{}
	for w := range workers {
		for y := range workers {
			if w == y || s.Runs[w] != 2 || s.Runs[y] != 2 || !s.alive(w) || !s.alive(y) || m.Region != [workers]uint8{} {
				continue
			}
			n := *s
			n.Used = budget{}
			n.Copies++
			n.Copy[w] = n.Copies
			rows := m.rows(n.view(w))
			epoch, _ := claim.NextEpoch(rows[:], 0)
			n.publish(w, row{State: claim.Started, Epoch: uint8(epoch), Copy: n.Copy[w]})
			if n.Over {
				continue
			}
			var alone [workers]uint8
			alone[w] = 2
			seen, todo := map[state]bool{n: true}, []state{n}
			for len(todo) > 0 {
				x := todo[len(todo)-1]
				todo = todo[:len(todo)-1]
				moves := false
				calm.next(&x, func(_ string, z *state, must bool) {
					moves = moves || must
					if !seen[*z] {
						seen[*z] = true
						todo = append(todo, *z)
					}
				})
				if _, contested := calm.shown(x.union()); !moves && (contested || x.Runs != alone) {
					return false
				}
			}
		}
	}
	return true
}

// gap reports whether a copy runs but no row routes to it.
func (m *model) gap(s *state) []string {
	serves := false
	for w := range workers {
		serves = serves || s.Runs[w] == 2 && s.alive(w)
	}
	if !serves || s.Gone || s.Used.Host > 0 || s.Used.Withdraw > 0 || s.Behind != 0 || s.Used.Evict > 0 || s.Dead != 0 {
		return nil
	}
	v := s.union()
	shown, _ := m.shown(v)
	for w := range workers {
		if shown>>w&1 == 1 && v[w].State == claim.Started {
			return nil
		}
	}
	if s.Used.Restore > 0 {
		return []string{"i: for a moment there is no route, after a restore"}
	}
	return []string{"I: for a moment there is no route, with all rows there"}
}

// outcome is one kind of final state, with its shortest history.
type outcome struct {
	What  string
	Steps []string
}

// states numbers states from 0. Its index is much smaller than a map with states as keys.
type states struct {
	all    []state
	byHash map[uint64]int32 // after a collision, the next free hash is used
}

var hashSeed = maphash.MakeSeed()

func (set *states) add(s *state) (number int32, isNew bool) {
	for h := maphash.Comparable(hashSeed, *s); ; h++ {
		i, ok := set.byHash[h]
		if !ok {
			i = int32(len(set.all))
			set.all, set.byHash[h] = append(set.all, *s), i
		}
		if !ok || set.all[i] == *s {
			return i, !ok
		}
	}
}

// explore plays every history of a case, the shortest first. If stop is set, it ends at the
// first fault.
func (m *model) explore(t *testing.T, limit int, stop bool) (found []outcome, count int) {
	t.Helper()
	var first state
	first.Copies = 1
	first.publish(0, row{State: claim.Started, Epoch: 1, Copy: 1})
	first.Runs[0], first.Copy[0] = 2, 1
	for n := range workers {
		if m.Region[n] == m.Region[0] {
			first.Known[n][0] = 1
		}
	}
	seen := states{byHash: map[uint64]int32{}}
	seen.add(&first)
	from := []int32{-1}
	at := map[string]int32{}
	faults := false
	note := func(what []string, i int) {
		for _, x := range what {
			if _, ok := at[x]; !ok {
				at[x] = int32(i)
				faults = faults || x[0] < 'a'
			}
		}
	}
	var edges [][2]int32 // transitions that happen without an external event, as {to, from}
	var quiet []int32
	for i := 0; i < len(seen.all) && !(stop && faults); i++ {
		s, moves := seen.all[i], false
		m.next(&s, func(_ string, n *state, must bool) {
			moves = moves || must
			if n.Over {
				t.Fatal("a row has too many versions")
			}
			j, isNew := seen.add(n)
			if isNew {
				from = append(from, int32(i))
				if len(from) > limit {
					t.Fatalf("more than %d states", limit)
				}
			}
			if must {
				edges = append(edges, [2]int32{j, int32(i)})
			}
		})
		if s.Bad&1 != 0 {
			note([]string{"S: told to stop for a copy that does not run"}, i)
		}
		note(m.gap(&s), i)
		if !moves {
			quiet = append(quiet, int32(i))
			note(m.judge(&s), i)
		}
	}
	if !faults {
		if i := restless(len(from), edges, quiet); i >= 0 {
			note([]string{"L: it never comes to rest"}, i)
		}
	}
	for what, i := range at {
		found = append(found, outcome{what, m.history(seen.all, from, i)})
	}
	slices.SortFunc(found, func(a, b outcome) int { return strings.Compare(a.What, b.What) })
	return found, len(from)
}

// history returns the events that led to a state.
func (m model) history(all []state, from []int32, i int32) (steps []string) {
	m.Tells = true
	for ; from[i] >= 0; i = from[i] {
		label := ""
		m.next(&all[from[i]], func(l string, n *state, _ bool) {
			if label == "" && *n == all[i] {
				label = l
			}
		})
		steps = append(steps, label)
	}
	slices.Reverse(steps)
	return steps
}

// restless returns a state from which the world cannot become quiet without further faults,
// or -1 if there is none.
func restless(n int, edges [][2]int32, quiet []int32) int {
	into := make([][]int32, n)
	for _, e := range edges {
		into[e[0]] = append(into[e[0]], e[1])
	}
	ok := make([]bool, n)
	for _, q := range quiet {
		ok[q] = true
	}
	for len(quiet) > 0 {
		q := quiet[len(quiet)-1]
		quiet = quiet[:len(quiet)-1]
		for _, p := range into[q] {
			if !ok[p] {
				ok[p] = true
				quiet = append(quiet, p)
			}
		}
	}
	return slices.Index(ok, false)
}

// fault returns the first outcome that is not a known limit.
func fault(found []outcome, known string) string {
	for _, x := range found {
		if x.What[0] < 'a' && !strings.Contains(known, x.What[:1]) {
			return x.What + "\n  " + strings.Join(x.Steps, "\n  ")
		}
	}
	return ""
}

var one, two = [workers]uint8{0, 0, 1}, [workers]uint8{0, 1, 1} // region of each worker: two workers in the first region, or one

// histories are the cases that explore plays.
var histories = []struct {
	Name string
	model
	Known string // first letters of the faults that are known limits
	Long  bool   // skipped in short tests
}{
	{Name: "take-over, failed start", model: model{May: budget{Take: 1, Fail: 1}}},
	{Name: "take-over, database restored", model: model{May: budget{Take: 1, Restore: 1}}},
	{Name: "take-over, host put back, repeat", model: model{May: budget{Take: 1, Host: 1, Beat: 1}}},
	{Name: "take-over, failed start, destroy", model: model{May: budget{Take: 1, Fail: 1, Destroy: 1}}},
	{Name: "take-over, a host dies", model: model{May: budget{Take: 1, Die: 1}}},
	{Name: "take-over, a host dies, database restored", model: model{May: budget{Take: 1, Die: 1, Restore: 1}}},
	{Name: "take-over, a living worker evicted", model: model{May: budget{Take: 1, Evict: 1}}},
	{Name: "take-over, withdraw, database restored", model: model{May: budget{Take: 1, Withdraw: 1, Restore: 1}}},
	{Name: "take-over, a host dies, destroy", model: model{May: budget{Take: 1, Die: 1, Destroy: 1}}},
	{Name: "destroy, its writer evicted", model: model{May: budget{Destroy: 1, Evict: 1}}},
	{Name: "take-over, a machine restarts in place", model: model{May: budget{Take: 1, Reboot: 1}}},
	{Name: "take-over, database restored, nobody answers", model: model{May: budget{Take: 1, Restore: 1, Alone: 1}}},
	{Name: "take-over, host put back, nobody answers", model: model{May: budget{Take: 1, Host: 1, Alone: 1}}},
	{Name: "move abroad, 2 take-overs, failed start", model: model{May: budget{Move: 1, Take: 2, Fail: 1}, Region: one}},
	{Name: "move abroad, 2 take-overs, repeat", model: model{May: budget{Move: 1, Take: 2, Beat: 1}, Region: two}},
	{Name: "move abroad and back", model: model{May: budget{Move: 2, Take: 2}, Region: one}},
	{Name: "move abroad, 2 take-overs, destroy", model: model{May: budget{Move: 1, Take: 2, Destroy: 1}, Region: one}},
	{Name: "move abroad, 2 take-overs, a host dies", model: model{May: budget{Move: 1, Take: 2, Die: 1}, Region: one}},
	{Name: "id chosen in two regions, 2 take-overs", model: model{May: budget{New: 1, Take: 2}, Region: one}},
	{Name: "move abroad, nobody ends the source, destroy", model: model{May: budget{Move: 1, Take: 2, Destroy: 1}, Region: one, Absent: true}},
	{Name: "rows stay: take-over, failed start, destroy", model: model{May: budget{Take: 1, Fail: 1, Destroy: 1}, Kept: true}},
	{Name: "rows stay: take-over, withdraw, a start", model: model{May: budget{Take: 1, Withdraw: 1, New: 1}, Kept: true}, Long: true},

	{Name: "take-over, 2 databases restored", model: model{May: budget{Take: 1, Restore: 2}}, Long: true},
	{Name: "take-over, host put back, database restored", model: model{May: budget{Take: 1, Host: 1, Restore: 1}}, Long: true},
	{Name: "take-over, destroy, database restored", model: model{May: budget{Take: 1, Destroy: 1, Restore: 1}}, Long: true},
	{Name: "take-over, destroy, host put back", model: model{May: budget{Take: 1, Destroy: 1, Host: 1}}, Long: true},
	{Name: "take-over, withdraw, database restored, nobody answers", model: model{May: budget{Take: 1, Withdraw: 1, Restore: 1, Alone: 1}}, Long: true},
	{Name: "take-over, destroy, database restored, nobody answers", model: model{May: budget{Take: 1, Destroy: 1, Restore: 1, Alone: 1}}, Known: "E", Long: true},
	{Name: "take-over, destroy, host put back, nobody answers", model: model{May: budget{Take: 1, Destroy: 1, Host: 1, Alone: 1}}, Known: "EY", Long: true},
	{Name: "take-over, destroy, its writer evicted", model: model{May: budget{Take: 1, Destroy: 1, Evict: 1}}, Long: true},
	{Name: "2 take-overs, failed start, repeat", model: model{May: budget{Take: 2, Fail: 1, Beat: 1}}, Long: true},
	{Name: "2 take-overs, database restored", model: model{May: budget{Take: 2, Restore: 1}}, Long: true},
	{Name: "2 take-overs, destroy", model: model{May: budget{Take: 2, Destroy: 1}}, Long: true},
	{Name: "2 take-overs, a host dies, failed start", model: model{May: budget{Take: 2, Die: 1, Fail: 1}}, Long: true},
	{Name: "2 take-overs, a living worker evicted", model: model{May: budget{Take: 2, Evict: 1}}, Long: true},
	{Name: "2 take-overs, host put back, failed start", model: model{May: budget{Take: 2, Host: 1, Fail: 1}}, Long: true},
	{Name: "2 take-overs, withdraw, a host dies", model: model{May: budget{Take: 2, Withdraw: 1, Die: 1}}, Long: true},
	{Name: "take-over, evicted, started elsewhere as new", model: model{May: budget{Take: 1, Evict: 1, New: 1}}, Long: true},
	{Name: "id chosen twice, take-over, destroy", model: model{May: budget{New: 1, Take: 1, Destroy: 1}}, Long: true},
	{Name: "move abroad, 2 take-overs, database restored", model: model{May: budget{Move: 1, Take: 2, Restore: 1}, Region: one}, Long: true},
	{Name: "move abroad, host put back, destroy", model: model{May: budget{Move: 1, Take: 1, Host: 1, Destroy: 1}, Region: one}, Long: true},
}

// Whatever happens to a machine, none of its copies is lost, hidden or duplicated without
// being contested, and none runs on after its destroy, except for the known limits.
func TestEveryHistoryEndsWell(t *testing.T) {
	for _, h := range histories {
		if h.Long && testing.Short() {
			continue
		}
		t.Run(h.Name, func(t *testing.T) {
			t.Parallel()
			found, n := h.explore(t, 500_000, false)
			if fault(found, h.Known) != "" {
				t.Error(fault(found, h.Known))
			}
			t.Logf("%d states", n)
		})
	}
}

// Each clause of the rules, left out, has a history that fails: the comment beside it
// tells one, with w1 as the old worker and w2 as the new one.
func TestEachClauseIsNeeded(t *testing.T) {
	for clause, m := range map[string]model{
		// The new copy boots, and no copy gets traffic.
		"StartingIsQuiet": {May: budget{Take: 1, Fail: 1}},
		// w2 starts and is withdrawn. w1 has heard of the start only, and stops the last copy.
		"Asking": {May: budget{Take: 1, Withdraw: 1, Restore: 1}},
		// w2's copy is gone, but its older database says started. w1 stops the last copy.
		"NoUntilListed": {May: budget{Take: 1, Withdraw: 1, Restore: 1}},
		// w1 is to stop for w2. A take-over on w1 makes w2 stop for w1. Both stop.
		"NoWhileStopping": {May: budget{Take: 2, Fail: 1, Beat: 1}},
		// The same: w1's node restarts, forgets what it told its daemon, and says that it runs.
		"SaysStopping": {May: budget{Take: 2, Restore: 1}},
		// w1 destroys, its database comes back older, and a take-over there starts the machine.
		"TakeWhenListed": {May: budget{Take: 1, Destroy: 1, Restore: 1}},
		// w1 destroys while w2 takes over. w1's host comes back older and yields to w2, which
		// overwrites the destroy.
		"TellWhenListed": {May: budget{Take: 1, Destroy: 1, Host: 1}},
		// w2 destroys, its database comes back older, and its daemon's empty list overwrites the
		// destroy.
		"OwnRowsFirst": {May: budget{Take: 1, Destroy: 1, Restore: 1}},
		// w1 takes over with the epoch that w2's destroy has, and runs on.
		"TopEpoch": {May: budget{Take: 2, Destroy: 1}},
		// The node that wrote the destroy dies, so nobody answers for it, and w1 runs on. The model
		// judges only after the dead node's eviction, so no heir may hide that.
		"DestroyUnasked": {May: budget{Take: 1, Die: 1, Destroy: 1}, Without: clauses{Inherits: true}},
		// The destroy's row is deleted at once, before w1 has seen it.
		"DestroyStays": {May: budget{Take: 1, Fail: 1, Destroy: 1}},
		// A take-over on the worker that wrote the destroy overwrites it.
		"DestroyIsLast": {May: budget{Take: 1, Fail: 1, Destroy: 1}},
		// w2 destroys and is evicted before w1 has seen it, and w1 runs on.
		"Inherits": {May: budget{Destroy: 1, Evict: 1}},
		// Two regions chose one id, and a take-over in one hides the other's machine.
		"OnlyNamed": {May: budget{New: 1, Take: 2}, Region: one},
	} {
		t.Run(clause, func(t *testing.T) {
			t.Parallel()
			reflect.ValueOf(&m.Without).Elem().FieldByName(clause).SetBool(true)
			found, n := m.explore(t, 500_000, true)
			if fault(found, "") == "" {
				t.Fatalf("no fault in %d states", n)
			}
			t.Logf("%d states; %s", n, fault(found, ""))
		})
	}
}

// Without one of these two clauses no machine is lost, but two copies are shown as
// contested where the rules show only one.
func TestHandOversAreNotContested(t *testing.T) {
	for clause, m := range map[string]model{
		"HigherEpoch": {May: budget{Take: 1, Fail: 1}},
		"MovedTo":     {May: budget{Move: 1, Take: 1}, Region: one, Absent: true},
	} {
		contested := func() bool {
			found, _ := m.explore(t, 10_000, false)
			return slices.ContainsFunc(found, func(x outcome) bool { return x.What[0] == 'z' })
		}
		if contested() {
			t.Errorf("%s: contested with all rules", clause)
		}
		if reflect.ValueOf(&m.Without).Elem().FieldByName(clause).SetBool(true); !contested() {
			t.Errorf("%s: not contested without it", clause)
		}
	}
}

// This test plays random histories with all kinds of faults at once.
func TestLongHistoriesEndWell(t *testing.T) {
	all := budget{Take: 4, New: 1, Move: 2, Fail: 1, Beat: 1, Withdraw: 1, Destroy: 1, Restore: 2, Alone: 1, Host: 1, Die: 1, Evict: 1}
	seeds := uint64(2000)
	if testing.Short() {
		seeds = 200
	}
	for seed := range seeded.Range(t, seeds) {
		m := model{May: all, Kept: seed%3 == 0}
		if seed%2 == 0 {
			m.May.Destroy = 0
		} else {
			m.May.Evict, m.May.Alone = 0, 0 // known limits, which can lose a destroy
		}
		if seed%4 > 1 {
			m.Region = one
		}
		what, steps := m.walk(rand.New(rand.NewPCG(seed, 1)))
		for _, x := range what {
			if strings.Contains("SDIL", x[:1]) {
				t.Fatalf("seed %d: %s\n  %s", seed, x, strings.Join(steps, "\n  "))
			}
		}
	}
}

// walk plays one random history and then lets the world become quiet. It returns nothing if
// a row had too many versions.
func (m *model) walk(rng *rand.Rand) (what, steps []string) {
	var s state
	s.Copies = 1
	s.publish(0, row{State: claim.Started, Epoch: 1, Copy: 1})
	s.Runs[0], s.Copy[0] = 2, 1
	m.Tells = true
	for i := range 400 {
		if i == 120 {
			m.May = budget{Restore: s.Used.Restore, Host: s.Used.Host, Take: s.Used.Take}
		}
		var must, may []state
		var mustSay, maySay []string
		m.next(&s, func(l string, n *state, b bool) {
			if b {
				must, mustSay = append(must, *n), append(mustSay, l)
			} else {
				may, maySay = append(may, *n), append(maySay, l)
			}
		})
		if len(must) == 0 && (i >= 120 || len(may) == 0) {
			return m.judge(&s), steps
		}
		from, says := must, mustSay
		if len(may) > 0 && (len(must) == 0 || rng.IntN(6) == 0) {
			from, says = may, maySay
		}
		k := rng.IntN(len(from))
		if s, steps = from[k], append(steps, says[k]); s.Over {
			return nil, nil
		}
		if s.Bad&1 != 0 {
			return []string{"S: told to stop for a copy that does not run"}, steps
		}
	}
	return []string{"L: it never comes to rest"}, steps
}

package claim_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func at(worker string, epoch uint64, s claim.State) claim.Row {
	return claim.Row{Location: claim.Location{Region: "iad", Worker: fleet.Worker(worker)}, ID: "m", App: "web", State: s, Epoch: epoch}
}

func in(region string, r claim.Row) claim.Row {
	r.Location.Region = fleet.Region(region)
	return r
}

func to(place string, r claim.Row) claim.Row {
	r.MovedTo = place
	return r
}

func destroyed(worker string) claim.Row {
	r := at(worker, claim.DestroyEpoch, claim.Ended)
	r.EndReason = claim.Destroyed
	return r
}

// shownAt lists what is shown, in order; contested ones end in "!".
func shownAt(vs []claim.Verdict) []string {
	var out []string
	for _, v := range vs {
		switch {
		case v.Contested:
			out = append(out, v.Row.Location.String()+"!")
		case v.Current:
			out = append(out, v.Row.Location.String())
		}
	}
	return out
}

func TestJudge(t *testing.T) {
	abroad := to("ams/b", at("a", 1, claim.Started))
	old := at("b", 1, claim.Ended) // a stored destroy without its epoch
	old.EndReason = claim.Destroyed
	hidden := at("a", 1, claim.Started)
	hidden.Hidden = true
	for _, tt := range []struct {
		name string
		rows []claim.Row
		want []string
	}{
		{"a lone claim of any state is shown", []claim.Row{at("a", 1, claim.Starting)}, []string{"iad/a"}},
		{"a state that is not known is a claim", []claim.Row{at("a", 1, 0)}, []string{"iad/a"}},
		{"an end is not shown", []claim.Row{at("a", 1, claim.Ended)}, nil},

		{"a copy that starts hides nothing", []claim.Row{at("a", 1, claim.Started), at("b", 2, claim.Starting)}, []string{"iad/b", "iad/a"}},
		{"once it runs it hides the one before", []claim.Row{at("a", 1, claim.Started), at("b", 2, claim.Started)}, []string{"iad/b"}},
		{"a copy that stops hides nothing", []claim.Row{at("a", 1, claim.Started), at("b", 2, claim.Stopping)}, []string{"iad/b", "iad/a"}},
		{"an end hides nothing", []claim.Row{at("a", 1, claim.Started), at("b", 2, claim.Ended)}, []string{"iad/a"}},
		{"a later take-over hides all", []claim.Row{at("a", 1, claim.Started), at("b", 2, claim.Started), at("c", 3, claim.Started)}, []string{"iad/c"}},
		{"equal epochs are contested", []claim.Row{at("a", 2, claim.Started), at("b", 2, claim.Started)}, []string{"iad/b!", "iad/a!"}},
		{"only those that are started are", []claim.Row{at("a", 2, claim.Started), at("b", 2, claim.Starting)}, []string{"iad/b", "iad/a"}},

		{"a destroy hides all", []claim.Row{at("a", 1, claim.Started), at("b", 7, claim.Started), destroyed("c")}, nil},
		{"a copy that its region hides stays hidden", []claim.Row{hidden, in("ams", at("b", 1, claim.Started))}, []string{"ams/b"}},

		{"rows that nobody took over hide nothing", []claim.Row{at("a", 1, claim.Started), at("b", 1, claim.Started), at("c", 0, claim.Started)}, []string{"iad/b!", "iad/a!", "iad/c!"}},
		{"nor do their destroys", []claim.Row{at("a", 1, claim.Started), old}, []string{"iad/a"}},

		{"abroad, a copy that runs hides who names it", []claim.Row{abroad, in("ams", at("b", 2, claim.Started))}, []string{"ams/b"}},
		{"abroad, not while it starts", []claim.Row{abroad, in("ams", at("b", 2, claim.Starting))}, []string{"ams/b", "iad/a"}},
		{"abroad, not at the same epoch", []claim.Row{abroad, in("ams", at("b", 1, claim.Started))}, []string{"ams/b!", "iad/a!"}},
		{"abroad, another worker hides nothing", []claim.Row{abroad, in("ams", at("c", 2, claim.Started))}, []string{"ams/c!", "iad/a!"}},
		{"abroad, a destroy hides nothing", []claim.Row{abroad, in("ams", destroyed("b"))}, []string{"iad/a"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, shownAt(claim.Resolve(tt.rows))); diff != "" {
				t.Errorf("shown (-want +got):\n%s", diff)
			}
		})
	}
}

func drawRows(t *rapid.T) []claim.Row {
	var out []claim.Row
	epochs := rapid.SampledFrom([]uint64{0, 1, 2, 3, claim.DestroyEpoch - 1, claim.DestroyEpoch, math.MaxUint64})
	for _, region := range []string{"iad", "ams"} {
		for _, worker := range []string{"a", "b", "c"} {
			if rapid.Bool().Draw(t, "absent") {
				continue
			}
			r := in(region, at(worker, epochs.Draw(t, "epoch"), claim.State(rapid.IntRange(0, int(claim.Ended)).Draw(t, "state"))))
			if rapid.Bool().Draw(t, "moves") {
				r.MovedTo = rapid.SampledFrom([]string{"iad/a", "iad/b", "ams/a", "ams/b"}).Draw(t, "to")
			}
			out = append(out, r)
		}
	}
	return out
}

func TestOrderOfRowsDoesNotMatter(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		rows := drawRows(t)
		if diff := cmp.Diff(claim.Resolve(rows), claim.Resolve(rapid.Permutation(rows).Draw(t, "order"))); diff != "" {
			t.Fatalf("(-want +got):\n%s", diff)
		}
	})
}

// A region's row can hide another region's row only if that one names it.
func TestUnnamedForeignRowsHideNothing(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		rows := drawRows(t)
		alone := map[claim.Location]bool{}
		home := slices.DeleteFunc(slices.Clone(rows), func(r claim.Row) bool { return r.Location.Region != "iad" })
		for _, v := range claim.Resolve(home) {
			alone[v.Row.Location] = v.Current
		}
		for _, v := range claim.Resolve(rows) {
			place := v.Row.Location
			if place.Region != "iad" || v.Current == alone[place] {
				continue
			}
			if v.Current || v.Row.MovedTo != v.HiddenBy.Location.String() || v.HiddenBy.Location.Region == "iad" {
				t.Fatalf("%+v: shown alone %v", v, alone[place])
			}
		}
	})
}

// Without a destroy, some claim is always left.
func TestClaimsNeverHideEachOtherAway(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		rows := slices.DeleteFunc(drawRows(t), func(r claim.Row) bool { return !r.IsClaim() || r.IsDestroy() })
		if len(rows) > 0 && len(shownAt(claim.Resolve(rows))) == 0 {
			t.Fatalf("all of %+v are hidden", rows)
		}
	})
}

func TestNextEpochEndsBelowThatOfADestroy(t *testing.T) {
	for _, tt := range []struct {
		rows  []claim.Row
		above uint64
		want  uint64 // zero: refused
	}{
		{nil, 0, 2},
		{[]claim.Row{at("a", 4, claim.Started), at("b", 2, claim.Ended)}, 0, 5},
		{[]claim.Row{at("a", 4, claim.Started)}, 9, 10},
		{[]claim.Row{destroyed("a"), at("b", 2, claim.Started)}, 0, 3},
		{nil, claim.DestroyEpoch - 2, claim.DestroyEpoch - 1},
		{nil, claim.DestroyEpoch - 1, 0},
		{nil, math.MaxUint64, 0},
	} {
		got, ok := claim.NextEpoch(tt.rows, tt.above)
		if ok != (tt.want > 0) || ok && got != tt.want {
			t.Errorf("next of %v above %d = %d, %v; want %d", tt.rows, tt.above, got, ok, tt.want)
		}
	}
}

func TestWhyNot(t *testing.T) {
	ok := claim.Endpoint{Addresses: []string{"10.0.0.1"}}
	one := func(r claim.Row) claim.Verdict { return claim.Resolve([]claim.Row{r})[0] }
	last := func(rows ...claim.Row) claim.Verdict { return claim.Resolve(rows)[len(rows)-1] }
	for _, tt := range []struct {
		name string
		v    claim.Verdict
		f    claim.Endpoint
		want []string
	}{
		{"a started machine is routable", one(at("a", 1, claim.Started)), ok, nil},
		{"a hidden one is not", last(at("a", 1, claim.Started), at("b", 2, claim.Started)), ok, []string{"iad/b took it over at epoch 2"}},
		{"nor a destroyed one", last(at("a", 1, claim.Started), destroyed("b")), ok, []string{"it was destroyed on iad/b"}},
		{"nor one that starts", one(at("a", 1, claim.Starting)), ok, []string{"its state is starting"}},
		{"nor one that ended", one(destroyed("a")), ok, []string{"it ended: destroyed"}},
		{"a warning is routable", one(at("a", 1, claim.Started)), claim.Endpoint{Health: claim.Warning, Addresses: ok.Addresses}, nil},
		{"a failing check is not", one(at("a", 1, claim.Started)), claim.Endpoint{Health: claim.Failing, Addresses: ok.Addresses}, []string{"its health is failing"}},
		{"no address is not", one(at("a", 1, claim.Started)), claim.Endpoint{}, []string{"it has no address"}},
		{"an address that cannot be served is not", one(at("a", 1, claim.Started)), claim.Endpoint{Addresses: []string{"10.0.0.1", "host"}},
			[]string{`address "host" is not an IP address (host names are not resolved)`}},
		{"every reason is named", one(at("a", 1, claim.Stopping)), claim.Endpoint{Health: claim.Failing},
			[]string{"its state is stopping", "its health is failing", "it has no address"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, claim.UnroutableReasons(tt.v, tt.f)); diff != "" {
				t.Errorf("why not (-want +got):\n%s", diff)
			}
		})
	}
}

func TestWordsReadBack(t *testing.T) {
	for s := range claim.Ended + 1 {
		if got := claim.ParseState(s.String()); got != s {
			t.Errorf("state %v reads back as %v", s, got)
		}
	}
	if got := claim.ParseState("moved"); got != claim.Started {
		t.Errorf("moved reads as %v: such a machine serves", got)
	}
	for w := range claim.Yielded + 1 {
		if got := claim.ParseEndReason(w.String()); got != w {
			t.Errorf("why %v reads back as %v", w, got)
		}
	}
	for h := range claim.Failing + 1 {
		if got := claim.ParseHealth(h.String()); got != h {
			t.Errorf("health %v reads back as %v", h, got)
		}
	}
}

func ExampleResolve() {
	old := claim.Row{Location: claim.Location{Region: "iad", Worker: "w1"}, ID: "m", State: claim.Started, Epoch: 1}
	next := claim.Row{Location: claim.Location{Region: "iad", Worker: "w2"}, ID: "m", State: claim.Starting, Epoch: 2}
	for _, s := range []claim.State{claim.Starting, claim.Started} {
		next.State = s
		for _, v := range claim.Resolve([]claim.Row{old, next}) {
			fmt.Println(v.Row.Location, v.Row.State, v.Current)
		}
	}
	// Output:
	// iad/w2 starting true
	// iad/w1 started true
	// iad/w2 started true
	// iad/w1 started false
}

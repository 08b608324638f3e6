package readiness_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/readiness"
)

func TestJudge(t *testing.T) {
	type answers = map[record.Node]readiness.Answer
	caught, vouching := readiness.Answer{CaughtUp: true}, readiness.Answer{CaughtUp: true, Fit: true}
	four := []record.Node{"b", "c", "d", "e"}
	for _, tt := range []struct {
		name string
		r    readiness.Round
		want bool
	}{
		{"two of three after a reseed", readiness.Round{Known: []record.Node{"b", "c"}, Answers: map[record.Node]readiness.Answer{"b": {CaughtUp: true}}, Reseeded: true}, true},
		{"one of three after a reseed", readiness.Round{Known: []record.Node{"b", "c"}, Reseeded: true}, false},
		{"alone without seeds", readiness.Round{Seedless: true}, true},
		{"alone with seeds: whoever has the rows may not have been met", readiness.Round{}, false},
		{"alone with seeds, after all others were evicted", readiness.Round{LastNode: true}, true},
		{"a majority that is ready", readiness.Round{Known: four, Answers: answers{"b": vouching, "c": vouching}}, true},
		{"half is no majority", readiness.Round{Known: []record.Node{"b", "c", "d"}, Answers: answers{"b": vouching}}, false},
		{"a majority that restarted with this node vouches for nothing", readiness.Round{Known: four, Answers: answers{"b": caught, "c": caught, "d": caught}}, false},
		{"a peer that is ready and was not caught up with does not count", readiness.Round{Known: four, Answers: answers{"b": vouching, "c": {Fit: true}}}, false},
		{"all known nodes, none ready", readiness.Round{Known: four, Answers: answers{"b": caught, "c": caught, "d": caught, "e": caught}}, true},
		{"without seeds, still all known nodes", readiness.Round{Known: []record.Node{"b"}, Seedless: true}, false},
		{"a withheld machine", readiness.Round{Known: []record.Node{"b"}, Answers: answers{"b": vouching}, Withheld: 1}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := readiness.Judge(tt.r)
			if got.Fit != tt.want || got.Fit == (got.Reason != "") {
				t.Errorf("verdict = %+v, want ready %v, and a reason exactly if not", got, tt.want)
			}
		})
	}
}

func TestUnreadyNamesWhoIsMissing(t *testing.T) {
	got := readiness.Judge(readiness.Round{Known: []record.Node{"g", "b", "c", "d", "e", "f"}})
	if want := "caught up with only 0 of 6 other known nodes (0 of those are caught up themselves); not caught up with: b, c, d, e, f and 1 more"; got.Reason != want {
		t.Errorf("because = %q, want %q", got.Reason, want)
	}
}

func TestKnownNodesOmitEvictedOnes(t *testing.T) {
	got := readiness.Known("a",
		[]record.Incarnation{{Node: "a", Boot: 9}, {Node: "b", Boot: 1}, {Node: "gone", Boot: 5}, {Node: "back", Boot: 7}},
		[]readiness.Peer{{Node: "d", Boot: 1}, {Node: "gone", Boot: 5}},
		map[record.Node]uint64{"gone": 5, "back": 5},
	)
	if diff := cmp.Diff([]record.Node{"b", "back", "d"}, got); diff != "" {
		t.Errorf("known (-want +got):\n%s", diff)
	}
}

package merge_test

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
)

// peer is the incarnation that wrote every record of these tests.
var peer = record.Position{Incarnation: record.Incarnation{Node: "w2", Boot: 5}, Sequence: 7}

// owned is a row of a node.
func owned(node string) record.Record {
	key, err := record.EncodeKey(record.Of(node), record.Of("m1"))
	if err != nil {
		panic(err) // the tests' own key
	}
	return record.Record{Kind: record.Owned, Key: key}
}

// shared is a shared row with a timestamp.
func shared(at hlc.Timestamp) record.Record {
	return record.Record{Kind: record.Shared, Order: record.TimestampOrder(at)}
}

func rank(at hlc.Timestamp) record.Rank { return shared(at).Rank(peer) }

func TestDecide(t *testing.T) {
	ignore := merge.Verdict{}
	show := merge.Verdict{Action: merge.Show, Supersedes: true}
	withhold := merge.Verdict{Action: merge.Withhold, Reason: store.ReasonSchema, Supersedes: true}
	for _, c := range []struct {
		rule string
		in   merge.Incoming
		here merge.Existing
		want merge.Verdict
	}{
		{"a new row is shown", merge.Incoming{Record: shared(10)}, merge.Existing{}, show},
		{"a shared row that was received before is ignored, whatever brings it", merge.Incoming{Record: shared(10), Received: true}, merge.Existing{}, ignore},
		{"the version vector says nothing about owned rows", merge.Incoming{Record: owned("w2"), Received: true}, merge.Existing{}, show},

		{"of two shared rows the one with the later timestamp stays", merge.Incoming{Record: shared(10)}, merge.Existing{Visible: rank(20)}, ignore},
		{"a later timestamp replaces the row", merge.Incoming{Record: shared(30)}, merge.Existing{Visible: rank(20)}, show},
		{"the same record again changes nothing", merge.Incoming{Record: shared(20)}, merge.Existing{Visible: rank(20)}, ignore},
		{"a later copy of an owned row always replaces it", merge.Incoming{Record: owned("w2")}, merge.Existing{Visible: "z", Withheld: "z"}, show},

		{"a row that the table cannot show is withheld", merge.Incoming{Record: shared(30), Refusal: store.ReasonSchema}, merge.Existing{Visible: rank(20)}, withhold},
		{"so is an owned one", merge.Incoming{Record: owned("w2"), Refusal: store.ReasonSchema}, merge.Existing{}, withhold},
		{"it is not withheld if a later row is shown", merge.Incoming{Record: shared(10), Refusal: store.ReasonSchema}, merge.Existing{Visible: rank(20)},
			merge.Verdict{Reason: store.ReasonSchema}},
		{"of two that cannot be shown the later one is withheld", merge.Incoming{Record: shared(30), Refusal: store.ReasonSchema}, merge.Existing{Withheld: rank(40)},
			merge.Verdict{Reason: store.ReasonSchema}},
		{"a row is shown although a later one is withheld, which stays", merge.Incoming{Record: shared(30)}, merge.Existing{Visible: rank(20), Withheld: rank(40)},
			merge.Verdict{Action: merge.Show}},
		{"a row that is later than the withheld one ends that", merge.Incoming{Record: shared(50)}, merge.Existing{Visible: rank(20), Withheld: rank(40)}, show},
		{"the whole record replaces its stub", merge.Incoming{Record: shared(40), Refusal: store.ReasonSchema, Completes: true}, merge.Existing{Withheld: rank(40)}, withhold},
		{"and is shown if the table can", merge.Incoming{Record: shared(40), Completes: true}, merge.Existing{Withheld: rank(40)}, show},

		{"of a row in another node's name only a stub is kept", merge.Incoming{Record: owned("w1")}, merge.Existing{},
			merge.Verdict{Action: merge.Stub, Reason: store.ReasonOwner}},
	} {
		c.in.At = peer
		if got := merge.Decide(c.in, c.here); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.rule, got, c.want)
		}
	}
}

// TestOrderDoesNotMatter merges records of one key in every order. The table can show
// those with an even timestamp.
func TestOrderDoesNotMatter(t *testing.T) {
	type state struct{ visible, withheld hlc.Timestamp }
	merged := func(timestamps []hlc.Timestamp) (s state) {
		for _, at := range timestamps {
			in := merge.Incoming{Record: shared(at), At: peer}
			if at%2 == 1 {
				in.Refusal = store.ReasonConstraint
			}
			here := merge.Existing{}
			if s.visible > 0 {
				here.Visible = rank(s.visible)
			}
			if s.withheld > 0 {
				here.Withheld = rank(s.withheld)
			}
			v := merge.Decide(in, here)
			if v.Supersedes {
				s.withheld = 0
			}
			switch v.Action {
			case merge.Show:
				s.visible = at
			case merge.Withhold:
				s.withheld = at
			}
		}
		return s
	}
	for _, c := range []struct {
		timestamps []hlc.Timestamp
		want       state
	}{
		{[]hlc.Timestamp{1, 2, 3, 4}, state{visible: 4}},
		{[]hlc.Timestamp{1, 2, 3, 5}, state{visible: 2, withheld: 5}},
		{[]hlc.Timestamp{2, 3, 3, 2}, state{visible: 2, withheld: 3}},
	} {
		for order := range permutations(c.timestamps) {
			if got := merged(order); got != c.want {
				t.Errorf("merged in the order %v: %+v, want %+v", order, got, c.want)
			}
		}
	}
}

// permutations yields every order of s.
func permutations(s []hlc.Timestamp) func(func([]hlc.Timestamp) bool) {
	return func(yield func([]hlc.Timestamp) bool) {
		var from func(i int) bool
		from = func(i int) bool {
			if i == len(s) {
				return yield(slices.Clone(s))
			}
			for j := i; j < len(s); j++ {
				s[i], s[j] = s[j], s[i]
				more := from(i + 1)
				s[i], s[j] = s[j], s[i]
				if !more {
					return false
				}
			}
			return true
		}
		from(0)
	}
}

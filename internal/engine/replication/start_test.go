package replication_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
)

// at is a position of node a.
func at(boot uint64, v record.Sequence) record.Position {
	return record.Position{Incarnation: record.Incarnation{Node: "a", Boot: boot, Bits: 1}, Sequence: v}
}

func TestStartWaitsForPeersAndNotForTheDead(t *testing.T) {
	const never = time.Hour
	type answer struct {
		peer record.Node
		when time.Duration
	}
	for _, c := range []struct {
		name    string
		mine    record.Position
		alone   bool
		asked   []record.Node
		answers []answer
		over    time.Duration
	}{
		{"a disk with rows, and nobody there", at(5, 1), false, nil, nil, 2 * time.Second},
		{"a disk with rows, and all answer", at(5, 1), false, []record.Node{"b", "c"}, []answer{{"b", 10 * time.Millisecond}, {"c", 30 * time.Millisecond}}, 30 * time.Millisecond},
		{"a disk with rows, and one is silent", at(5, 1), false, []record.Node{"b", "c"}, []answer{{"b", 10 * time.Millisecond}}, 2 * time.Second},
		{"a disk with rows, without seeds", at(5, 1), true, nil, nil, 2 * time.Second},
		{"an empty disk, and nobody there", record.Position{}, false, nil, nil, never},
		{"an empty disk, and one answers late", record.Position{}, false, []record.Node{"b", "c"}, []answer{{"b", 10 * time.Second}}, 12 * time.Second},
		{"an empty disk without seeds", record.Position{}, true, nil, nil, 0},
	} {
		s := replication.NewStart("a", c.mine, c.alone, 0)
		for _, n := range c.asked {
			if !s.Ask(n) || s.Ask(n) {
				t.Errorf("%s: %s is to be asked once", c.name, n)
			}
		}
		got := never
		for now := time.Duration(0); now < time.Minute && got == never; now += 10 * time.Millisecond {
			for _, a := range c.answers {
				if a.when == now {
					s.Answered(now, a.peer, at(5, 1))
				}
			}
			if over, _ := s.Over(now); over {
				got = now
			}
		}
		if got != c.over {
			t.Errorf("%s: over after %v, want %v", c.name, got, c.over)
		}
	}
}

func TestStartTakesTheLatestCopyAndNoEviction(t *testing.T) {
	s := replication.NewStart("a", at(5, 3), false, 0)
	for n, p := range map[record.Node]record.Position{"b": at(5, 2), "c": at(5, 7), "d": at(6, 1), "e": at(9, 0)} {
		s.Ask(n)
		s.Answered(0, n, p)
	}
	if from, known := s.Latest(); from != "d" || known != at(9, 0) {
		t.Errorf("takes the copy of %q, above %v", from, known)
	}
	s.Lost("d")
	if from, _ := s.Latest(); from != "c" {
		t.Errorf("after d went away it takes the copy of %q", from)
	}
	s.Lost("c")
	if from, known := s.Latest(); from != "" || known != at(9, 0) {
		t.Errorf("its disk has the latest copy, yet it takes that of %q, above %v", from, known)
	}
}

func TestAStartThatMayGiveUpStillWaitsForAConnectedPeer(t *testing.T) {
	s := replication.NewStart("a", record.Position{}, false, 0)
	s.GiveUpAfter(7 * time.Second)
	early, _ := s.Over(6 * time.Second)
	late, _ := s.Over(7 * time.Second)
	s.Ask("b")
	asked, _ := s.Over(time.Minute)
	if early || !late || asked {
		t.Errorf("over: early %v, late %v, with a peer %v", early, late, asked)
	}
}

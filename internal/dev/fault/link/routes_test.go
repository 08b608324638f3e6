package link

import (
	"testing"
	"time"
)

func TestEqualSeedsGiveEqualFatesWhateverOthersDo(t *testing.T) {
	all := func(_, _ Node) Quality { return Quality{Delay: time.Millisecond, Jitter: time.Second, Loss: 0.3} }
	routes := func() (between, others *routes) {
		l := New(Config{Seed: 7, Quality: all})
		for _, n := range []string{"a", "b", "x", "y"} {
			l.Name(n, Node(n))
		}
		return l.Open("a").routes, l.Open("x").routes
	}
	one, _ := routes()
	two, others := routes()
	lost := 0
	for i := range 1000 {
		others.pass("y")
		d1, ok1 := one.pass("b")
		d2, ok2 := two.pass("b")
		if d1 != d2 || ok1 != ok2 {
			t.Fatalf("packet %d: %v %v and %v %v", i, d1, ok1, d2, ok2)
		}
		if !ok1 {
			lost++
		}
	}
	if lost < 200 || lost > 400 {
		t.Errorf("%d of 1000 lost, want about 300", lost)
	}
}

func TestRulesAreOneWayOrBoth(t *testing.T) {
	oneWay := Rule{Nodes: []Node{"a"}, To: []Node{"b"}}
	if !oneWay.Holds("a", "b") || oneWay.Holds("b", "a") || oneWay.Holds("a", "c") {
		t.Error("a rule from a to b is about another link")
	}
	across := Rule{Nodes: []Node{"a", "b"}, Across: true}
	if !across.Holds("a", "z") || !across.Holds("z", "b") || across.Holds("a", "b") || across.Holds("y", "z") {
		t.Error("a rule between two groups is about a link within one")
	}
}

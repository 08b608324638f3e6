package appreport_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

func TestClassesPartitionTheCounts(t *testing.T) {
	for n, want := range map[int]appreport.Class{-1: 0, 0: 0, 1: 1, 2: 2, 3: 2, 4: 3, 7: 3, 8: 4, 250_000: 18, math.MaxInt: appreport.MaxClass} {
		if got := appreport.ClassOf(n); got != want {
			t.Errorf("ClassOf(%d) = %d, want %d", n, got, want)
		}
	}
	next := 0
	for c := range appreport.MaxClass + 1 {
		low, high := c.Bounds()
		if low != next {
			t.Errorf("class %d begins at %d, want %d", c, low, next)
		}
		if appreport.ClassOf(low) != c || appreport.ClassOf(high) != c {
			t.Errorf("the bounds %d and %d of class %d are of other classes", low, high, c)
		}
		next = high + 1
	}
}

func TestRanksOrderTotally(t *testing.T) {
	ranks := []appreport.Rank{ // ascending
		{Generation: appreport.Generation{Number: 1, Bits: 1 << 63}, Timestamp: 9, Reporter: "b"}, // bits are signed in the directory
		{Generation: appreport.Generation{Number: 1, Bits: 1}, Timestamp: 9, Reporter: "b"},
		{Generation: appreport.Generation{Number: 2, Bits: 0}, Timestamp: 1, Reporter: "a"},
		{Generation: appreport.Generation{Number: 2, Bits: 0}, Timestamp: 2, Reporter: "a"},
		{Generation: appreport.Generation{Number: 2, Bits: 0}, Timestamp: 2, Reporter: "b"},
	}
	for i, a := range ranks {
		for j, b := range ranks {
			got := a.Compare(b)
			if got > 0 != (i > j) || got < 0 != (i < j) {
				t.Errorf("%v against %v: %d", a, b, got)
			}
		}
	}
}

var rank = appreport.Rank{Generation: appreport.Generation{Number: 1, Bits: 5}, Timestamp: 100, Reporter: "iad-1"}

func TestOnlyWholeRecordsPass(t *testing.T) {
	good := appreport.Record{Region: "iad", App: "web", Class: 1, Rank: rank}
	if err := good.Check(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*appreport.Record){
		"dotted app":              func(r *appreport.Record) { r.App = "a.b" },
		"no app":                  func(r *appreport.Record) { r.App = "" },
		"reserved region":         func(r *appreport.Record) { r.Region = "global" },
		"no reporter":             func(r *appreport.Record) { r.Rank.Reporter = "" },
		"no timestamp":            func(r *appreport.Record) { r.Rank.Timestamp = 0 },
		"maximum timestamp":       func(r *appreport.Record) { r.Rank.Timestamp = math.MaxUint64 },
		"no generation":           func(r *appreport.Record) { r.Rank.Generation.Number = 0 },
		"maximum generation":      func(r *appreport.Record) { r.Rank.Generation.Number = math.MaxUint64 },
		"class beyond all":        func(r *appreport.Record) { r.Class = appreport.MaxClass + 1 },
		"present and withdrawn":   func(r *appreport.Record) { r.WithdrawnSince = 1 },
		"withdrawn since never":   func(r *appreport.Record) { r.Class = 0 },
		"withdrawn in its future": func(r *appreport.Record) { r.Class, r.WithdrawnSince = 0, 101 },
	} {
		r := good
		change(&r)
		if r.Check() == nil {
			t.Errorf("%s passes", name)
		}
	}
}

func TestGatewaysAreHostsAndPorts(t *testing.T) {
	for addr, want := range map[string]bool{
		"10.0.0.1:80": true, "[2001:db8::1]:65535": true, "gw.example.org:443": true,
		"": false, "10.0.0.1": false, ":80": false, "h:0": false, "h:70000": false, "[::1:80": false, "[fe80::1%eth0]:80": false,
		`h"x:80`: false, "h x:80": false, "h\x00:80": false, strings.Repeat("a", 99) + ":80": false,
	} {
		r := appreport.Region{Name: "iad", Gateways: []appreport.Gateway{{Node: "iad-1", Address: addr}}, Rank: rank}
		if got := r.Check() == nil; got != want {
			t.Errorf("address %q passes: %v", addr, got)
		}
	}
	five := appreport.Region{Name: "iad", Rank: rank}
	for range 5 {
		five.Gateways = append(five.Gateways, appreport.Gateway{Node: "iad-1", Address: "h:1"})
	}
	if five.Check() == nil {
		t.Error("five gateways pass")
	}
}

func TestDigestIsASumThatRegionsDoNotShare(t *testing.T) {
	h := appreport.NewHasher("fleet", "iad")
	apps := []fleet.App{"web", "db", "cache", "a", "b"}
	var all appreport.Digest
	for _, a := range apps {
		all = all.Add(h.App(a))
	}
	var shuffled appreport.Digest
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(apps)) {
		shuffled = shuffled.Add(h.App(apps[i]))
	}
	if all != shuffled {
		t.Error("the order of apps changes the digest")
	}
	if all.Sub(h.App("web")).Add(h.App("web")) != all || all.Sub(h.App("web")) == all {
		t.Error("taking an app out and putting it in again is not the same")
	}
	if got, ok := appreport.ParseDigest(all.Bytes()); !ok || got != all {
		t.Errorf("%v came back as %v, %v", all, got, ok)
	}
	if appreport.NewHasher("fleet", "ams").App("web") == h.App("web") || appreport.NewHasher("other", "iad").App("web") == h.App("web") {
		t.Error("regions or fleets share the hash of an app")
	}
	one := appreport.Region{Name: "iad", Gateways: []appreport.Gateway{{Node: "ab", Address: "c:1"}}, Rank: rank}
	two := appreport.Region{Name: "iad", Gateways: []appreport.Gateway{{Node: "a", Address: "bc:1"}}, Rank: rank}
	if h.Region(one) == h.Region(two) {
		t.Error("two regions of different gateways have one hash")
	}
	later := one
	later.Rank.Timestamp++
	if h.Region(one) != h.Region(later) {
		t.Error("the timestamp is in the digest")
	}
}

// The digest is on the wire: its bytes may never change by accident.
func TestDigestKeepsItsBytes(t *testing.T) {
	h := appreport.NewHasher("fleet", "iad")
	r := appreport.Region{Name: "iad", Gateways: []appreport.Gateway{{Node: "iad-1", Address: "10.0.0.1:7001"}}, Locality: "us", SchemaHash: 7}
	got := []string{h.App("web").String(), h.Region(r).String(), h.App("web").Add(h.Region(r)).String()}
	if want := []string{"9097199c69cd5dc2789af815a24f91d0", "fb51ed63758789275b307d274b1f774b", "8be906ffdf54e6e9d3cb753ced6f091b"}; !slices.Equal(got, want) {
		t.Errorf("digests %q, want %q", got, want)
	}
}

func TestRendezvousMovesNobodyElse(t *testing.T) {
	nodes := []fleet.Worker{"n1", "n2", "n3", "n4", "n5"}
	order := appreport.Rendezvous("iad", nodes)
	slices.Reverse(nodes)
	if got := appreport.Rendezvous("iad", append(nodes, "n3")); !slices.Equal(got, order) {
		t.Errorf("the order in which nodes are listed matters: %v, %v", got, order)
	}
	for i := range order {
		without := slices.Delete(slices.Clone(order), i, i+1)
		if got := appreport.Rendezvous("iad", without); !slices.Equal(got, without) {
			t.Errorf("without %s the others moved: %v, %v", order[i], got, without)
		}
	}
}

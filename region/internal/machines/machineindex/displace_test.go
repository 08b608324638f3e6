package machineindex_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

// at returns the sockets of one address with some ports.
func at(sockets ...string) machineindex.Sockets {
	var m table.Machine
	for _, text := range sockets {
		s := netip.MustParseAddrPort(text)
		m.Addresses = []string{s.Addr().String()}
		m.Services = append(m.Services, table.Service{Port: uint32(s.Port())})
	}
	return machineindex.SocketsOf(m, false)
}

// region plays a script against the index of the worker "self". It also follows the reported changes.
type region struct {
	*machineindex.Index
	workers  map[fleet.Worker]machineindex.Doubt
	machines map[fleet.MachineID]machineindex.Doubt
	told     map[machineindex.Key]bool
}

func newRegion() *region {
	r := &region{machineindex.New(), map[fleet.Worker]machineindex.Doubt{}, map[fleet.MachineID]machineindex.Doubt{}, map[machineindex.Key]bool{}}
	r.tick()
	return r
}

func (r *region) follow(changed []machineindex.Key) {
	for _, k := range changed {
		r.told[k] = !r.told[k]
	}
}

func (r *region) tick() {
	r.follow(r.SetDoubts(machineindex.Doubts{Self: "self", Workers: maps.Clone(r.workers), Machines: maps.Clone(r.machines)}))
}

var doubts = map[string]machineindex.Doubt{"returning": machineindex.Returning, "brief": machineindex.Brief, "lasting": machineindex.Lasting}

// do runs "started WORKER/APP PORT…" with any state, "DOUBT WORKER", "DOUBT self/APP", "heard WORKER
// TIME" or "tick". A machine's id is WORKER/APP.
func (r *region) do(step string) {
	words := append(strings.Fields(step), "")
	worker, app, isMachine := strings.Cut(words[1], "/")
	switch state := claim.ParseState(words[0]); {
	case state != 0:
		var sockets []string
		for _, port := range words[2 : len(words)-1] {
			sockets = append(sockets, "192.0.2.1:"+port)
		}
		r.follow(r.Set(row(worker, words[1], app, state), at(sockets...)).Displaced)
		return
	case words[0] == "heard":
		r.SetHeard(fleet.Worker(worker), int64(words[2][0]))
	case isMachine:
		r.machines[fleet.MachineID(words[1])] = doubts[words[0]]
	case words[0] != "tick":
		r.workers[fleet.Worker(worker)] = doubts[words[0]]
	}
	r.tick()
}

func (r *region) displaced(t *testing.T) (ids []string) {
	t.Helper()
	for _, k := range r.AllKeys() {
		_, is := r.DisplacedBy(k)
		if is {
			ids = append(ids, string(k.ID))
		}
		if is != r.told[k] {
			t.Fatalf("%v is displaced: %v, but the reported changes say %v", k, is, r.told[k])
		}
	}
	return ids
}

func TestASocketBelongsToWhoeverIsConfirmedThere(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"virtual hosts":                     {"started a/api 80; started b/web 80", ""},
		"new host with a dead one's IP":     {"started a/api 80; lasting a; starting b/web 80", "a/api"},
		"before the death is noticed":       {"started a/api 80; started b/web 80; lasting a", "a/api"},
		"the dead host's row comes late":    {"lasting a; started self/web 80; started a/api 80; tick", "a/api"},
		"one of two ports":                  {"started a/api 80 90; lasting a; started b/web 90", "a/api"},
		"another port":                      {"started a/api 80; lasting a; started b/web 81", ""},
		"an ended machine holds nothing":    {"started a/api 80; ended b/web 80; lasting a", ""},
		"virtual hosts of a dead worker":    {"started a/api 80; started a/web 80; lasting a", ""},
		"a restart beside a virtual host":   {"started a/api 80; started b/web 80; brief a; stopping b/web 80", ""},
		"a newcomer during a restart":       {"started a/api 80; brief a; started b/web 80", "a/api"},
		"the newcomer ends":                 {"started a/api 80; lasting a; started b/web 80; ended b/web 80; lasting c", "a/api"},
		"the newcomer's node stops":         {"heard a 2; heard b 1; started a/api 80; lasting a; started b/web 80; lasting b", "a/api"},
		"both are silent from the start":    {"heard a 2; heard b 1; lasting a; lasting b; started a/api 80; started b/web 80; tick", "b/web"},
		"it has only just returned":         {"started a/api 80; lasting a; started b/web 80; returning a", "a/api"},
		"it returns and writes":             {"started a/api 80; lasting a; started b/web 80; returning a; started a/api 80", ""},
		"it has returned":                   {"started a/api 80; lasting a; started b/web 80; confirmed a", ""},
		"a twin, which then ends":           {"started a/web 80; started b/web 80; brief a; ended b/web 80", "a/web"},
		"a twin that starts":                {"started a/web 80; lasting a; starting b/web 80", ""},
		"a twin that has started":           {"started a/web 80; lasting a; starting b/web 80; started b/web 80", "a/web"},
		"the same app with more ports":      {"started a/web 80 90; started b/web 80; lasting a", ""},
		"the last twin stays":               {"started a/web 80; started b/web 80; lasting b; lasting a", "b/web"},
		"own machine and a newcomer":        {"started self/api 80; brief self/api; started self/web 80", "self/api"},
		"own virtual hosts":                 {"started self/api 80; started self/web 80; lasting self/api", ""},
		"own machine and another worker's":  {"started self/web 80; started self/api 80; started b/web 80; lasting self/api", "self/api"},
		"own machine, which its twin keeps": {"started self/web 80; started b/web 80; lasting self/web", ""},
	} {
		r := newRegion()
		for step := range strings.SplitSeq(c.script, "; ") {
			r.do(step)
		}
		if got := strings.Join(r.displaced(t), " "); got != c.want {
			t.Errorf("%s: displaced %q, want %q", name, got, c.want)
		}
	}
}

// If all daemons stop, each node takes the rows of the others for confirmed.
func TestWorkersThatPublishTheSameVirtualHostsKeepThem(t *testing.T) {
	r := newRegion()
	for _, worker := range []string{"self", "b", "c"} {
		r.do("started " + worker + "/api 80")
		r.do("started " + worker + "/web 80")
	}
	r.do("lasting self/api")
	r.do("lasting self/web")
	if got := r.displaced(t); len(got) > 0 {
		t.Errorf("displaced %v", got)
	}
}

func TestACopyThatWasTakenOverIsNoTwin(t *testing.T) {
	old := row("a", "m", "web", claim.Started)
	current := row("b", "m", "web", claim.Started)
	current.Epoch = 2
	for _, oldComesLate := range []bool{false, true} {
		r := newRegion()
		r.Set(current, at("192.0.2.1:80"))
		if oldComesLate {
			r.do("brief b")
		}
		r.follow(r.Set(old, at("192.0.2.1:80")).Displaced)
		r.do("brief b")
		if got := r.displaced(t); len(got) > 0 {
			t.Errorf("the old copy comes late: %v; displaced %v", oldComesLate, got)
		}
	}
}

func TestNoDeadWorkerKeepsAConfirmedSocketAndNoConfirmedMachineIsDisplaced(t *testing.T) {
	for seed := range uint64(300) {
		rng, r := rand.New(rand.NewPCG(seed, 0)), newRegion()
		pick := func(from ...string) string { return from[rng.IntN(len(from))] }
		ports := map[string]string{} // of the claims
		for range 40 {
			worker := pick("a", "b", "c")
			if rng.IntN(3) == 0 {
				r.do(pick("confirmed", "returning", "brief", "lasting") + " " + worker)
			} else {
				id, state, port := worker+"/"+pick("api", "web", "db"), pick("starting", "started", "ended"), pick("1", "2")
				r.do(state + " " + id + " " + port)
				if ports[id] = port; state == "ended" {
					delete(ports, id)
				}
			}
			r.tick()
			displaced := r.displaced(t)
			for id, port := range ports {
				doubt, is := r.workers[fleet.Worker(id[:1])], slices.Contains(displaced, id)
				if is && doubt == machineindex.Confirmed {
					t.Fatalf("seed %d: %s is confirmed and displaced", seed, id)
				}
				for other, taken := range ports {
					confirmed := r.workers[fleet.Worker(other[:1])] == machineindex.Confirmed
					if !is && doubt == machineindex.Lasting && confirmed && taken == port && other[1:] != id[1:] {
						t.Fatalf("seed %d: %s is served at the socket of %s", seed, id, other)
					}
				}
			}
		}
	}
}

func TestLoopbackAndUDPAreOtherSockets(t *testing.T) {
	of := func(worker fleet.Worker, address, protocol string, oneHost bool) machineindex.Sockets {
		m := table.Machine{Worker: worker, Addresses: []string{address}, Services: []table.Service{{Port: 80, Protocol: protocol}}}
		return machineindex.SocketsOf(m, oneHost)
	}
	for name, holds := range map[string]bool{
		"each host has its own loopback": of("a", "127.0.0.1", "", false) != of("b", "127.0.0.1", "", false),
		"workers of one host share it":   of("a", "127.0.0.1", "", true) == of("b", "127.0.0.1", "", true),
		"HTTP is TCP":                    of("a", "192.0.2.1", "http", false) == of("b", "::ffff:192.0.2.1", "", false),
		"UDP is not":                     of("a", "192.0.2.1", "UDP", false) != of("a", "192.0.2.1", "tcp", false),
		"an invalid address is none":     of("a", "web", "", false) == "",
	} {
		if !holds {
			t.Errorf("want: %s", name)
		}
	}
}

func BenchmarkSetDoubts(b *testing.B) {
	for _, silent := range []int{1, 1000} {
		b.Run(fmt.Sprintf("rows=100000/silent=%d", silent), func(b *testing.B) {
			x, workers := machineindex.New(), map[fleet.Worker]machineindex.Doubt{}
			for i := range 100_000 {
				w := i % 1000
				x.Set(row(fmt.Sprint("w", w), fmt.Sprint("m", i), fmt.Sprint("app", i%900), claim.Started), at(fmt.Sprintf("10.0.%d.%d:%d", w/250, w%250, i/1000)))
				if w < silent {
					workers[fleet.Worker(fmt.Sprint("w", w))] = machineindex.Lasting
				}
			}
			b.ReportAllocs()
			for b.Loop() {
				x.SetDoubts(machineindex.Doubts{Workers: workers})
				x.SetDoubts(machineindex.Doubts{})
			}
		})
	}
}

func TestANodeThatStartsHidesADisplacedMachineFromTheStart(t *testing.T) {
	doubts := machineindex.Doubts{Self: "self", Workers: map[fleet.Worker]machineindex.Doubt{machineindex.Unlisted: machineindex.Lasting}}
	empty, loaded := machineindex.New(), machineindex.New()
	empty.SetDoubts(doubts)
	loaded.Set(row("dead", "old", "api", claim.Started), at("192.0.2.1:80"))
	loaded.Set(row("new", "new", "billing", claim.Started), at("192.0.2.1:80"))
	loaded.SetHeard("dead", 1)
	loaded.SetHeard("new", 2)
	changed := loaded.Inherit(empty)
	old := machineindex.Key{Worker: "dead", ID: "old"}
	if _, displaced := loaded.DisplacedBy(old); !displaced {
		t.Error("the dead host's machine is shown")
	}
	changed = append(changed, loaded.SetDoubts(doubts)...)
	if !slices.Equal(changed, []machineindex.Key{old}) {
		t.Errorf("the first changes are %v, want %v", changed, old)
	}
}

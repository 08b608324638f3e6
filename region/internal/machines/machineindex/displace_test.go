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

// region plays a script against an index. It also follows the reported changes.
type region struct {
	*machineindex.Index
	dead map[fleet.Worker]bool
	told map[machineindex.Key]bool
}

func newRegion() *region {
	return &region{machineindex.New(), map[fleet.Worker]bool{}, map[machineindex.Key]bool{}}
}

func (r *region) follow(changed []machineindex.Key) {
	for _, k := range changed {
		r.told[k] = !r.told[k]
	}
}

func (r *region) tick() { r.follow(r.SetDead(maps.Clone(r.dead))) }

// do runs "started WORKER/APP PORT…" with any state, "dead WORKER", "back WORKER" or "tick". A machine's id
// is WORKER/APP.
func (r *region) do(step string) {
	words := append(strings.Fields(step), "")
	worker, app, _ := strings.Cut(words[1], "/")
	switch state := claim.ParseState(words[0]); {
	case state != 0:
		var sockets []string
		for _, port := range words[2 : len(words)-1] {
			sockets = append(sockets, "192.0.2.1:"+port)
		}
		r.follow(r.Set(row(worker, words[1], app, state), at(sockets...)).Displaced)
		return
	case words[0] == "dead":
		r.dead[fleet.Worker(worker)] = true
	case words[0] == "back":
		delete(r.dead, fleet.Worker(worker))
	}
	r.tick()
}

func (r *region) displaced(t *testing.T) (ids []string) {
	t.Helper()
	for _, k := range r.AllKeys() {
		is := r.DisplacedBy(k) != ""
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
		"virtual hosts":                  {"started a/api 80; started b/web 80", ""},
		"new host with a dead one's IP":  {"started a/api 80; dead a; starting b/web 80", "a/api"},
		"before the death is noticed":    {"started a/api 80; started b/web 80; dead a", "a/api"},
		"the dead host's row comes late": {"dead a; started b/web 80; started a/api 80; tick", "a/api"},
		"one of two ports":               {"started a/api 80 90; dead a; started b/web 90", "a/api"},
		"another port":                   {"started a/api 80; dead a; started b/web 81", ""},
		"the same app":                   {"started a/web 80; dead a; started b/web 80", ""},
		"the same app, and then another": {"started a/web 80; dead a; started b/web 80; started b/api 80", "a/web"},
		"an ended machine holds nothing": {"started a/api 80; ended b/web 80; dead a", ""},
		"virtual hosts of a dead worker": {"started a/api 80; started a/web 80; dead a", ""},
		"the newcomer ends":              {"started a/api 80; dead a; started b/web 80; ended b/web 80; dead c", "a/api"},
		"the newcomer's node stops":      {"started a/api 80; dead a; started b/web 80; dead b", "a/api"},
		"a late row leaves it in place":  {"started a/api 80; dead a; started b/web 80; stopping a/api 80", "a/api"},
		"a late row moves it":            {"started a/api 80; dead a; started b/web 80; started a/api 81", ""},
		"a late row has moved it before": {"started a/api 80; dead a; started a/api 81; started b/web 80", ""},
		"it has returned":                {"started a/api 80; dead a; started b/web 80; back a", ""},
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

func TestNoDeadWorkerKeepsAConfirmedSocketAndNoConfirmedMachineIsDisplaced(t *testing.T) {
	for seed := range uint64(300) {
		rng, r := rand.New(rand.NewPCG(seed, 0)), newRegion()
		pick := func(from ...string) string { return from[rng.IntN(len(from))] }
		ports := map[string]string{} // of the claims
		for range 40 {
			worker := pick("a", "b", "c")
			if rng.IntN(3) == 0 {
				r.do(pick("back", "dead") + " " + worker)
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
				dead, is := r.dead[fleet.Worker(id[:1])], slices.Contains(displaced, id)
				if is && !dead {
					t.Fatalf("seed %d: %s is confirmed and displaced", seed, id)
				}
				for other, taken := range ports {
					confirmed := !r.dead[fleet.Worker(other[:1])]
					if !is && dead && confirmed && taken == port && other[1:] != id[1:] {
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

func BenchmarkSetDead(b *testing.B) {
	for _, silent := range []int{1, 1000} {
		b.Run(fmt.Sprintf("rows=100000/silent=%d", silent), func(b *testing.B) {
			x, workers := machineindex.New(), map[fleet.Worker]bool{}
			for i := range 100_000 {
				w := i % 1000
				x.Set(row(fmt.Sprint("w", w), fmt.Sprint("m", i), fmt.Sprint("app", i%900), claim.Started), at(fmt.Sprintf("10.0.%d.%d:%d", w/250, w%250, i/1000)))
				if w < silent {
					workers[fleet.Worker(fmt.Sprint("w", w))] = true
				}
			}
			b.ReportAllocs()
			for b.Loop() {
				x.SetDead(workers)
				x.SetDead(nil)
			}
		})
	}
}

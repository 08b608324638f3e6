//go:build integration

package wrongapp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

const (
	lives         = 6
	eventsPerLife = 25
	socketsOfHost = 4 // few, so that they are reused
)

var lifeApps = []string{"web", "api", "shop"}

// A life is a seeded series of events in a region of three hosts. The seed fixes the events, but
// not the timing. A model knows which program listens on each socket. A route is stale once its
// program has ended, and another app may then have its socket.
//
// After an event, a life waits only until the host's own node has written it. It waits for the catalogs
// after one event in three, and the router may be down for those in between.
//
// At a port of Docker's choice, no wrong answer is excused: no route that a catalog has ever had
// leads to another app there.
//
// At any other port, only stale news is: a stale route leaves a proxy's catalog once a running process of
// ours could know, and never comes back. That is so if the node of the route's host runs, and
//
//   - the machine was published by hand, and is withdrawn;
//   - or it has a source, and the host is shutting down, or the node runs in a later boot;
//   - or the port is closed, and stays closed until the route has left;
//   - or the daemon works, and the source answers without the machine. An empty list of a source
//     that may forget does not count, and neither do its later lists;
//   - or the daemon works, and a source confirms another app on the socket.
//
// For a host that is dead for ever, it is so if the host that has its IP address runs, and has another
// app on the socket.
//
// Two catalogs are held to that. The region is the home of one, which also probes ports. The other has no
// home, does not probe, and hears of the region only through the router.
//
// Nothing is promised about other stale routes, such as one whose port an unpublished program took
// between two tries, while the source was dead. A life does not judge the time that news needs.
//
// Static stability: a route stays in the catalog while its program runs, whatever happens to our
// processes and to its source. A machine that was published by hand also outlasts a boot. There are two
// exceptions: a source forgets the machine and lists others, or a node has missed that the machine has
// returned after an end. An end applies at any position.
func TestNoRouteLeadsToAnotherAppOnceWeCouldKnow(t *testing.T) {
	t.Parallel()
	// Lives mostly wait. But all their nodes share this process, and with more at once they can
	// starve each other on a busy machine.
	var running errgroup.Group
	running.SetLimit(3)
	for seed := range seeded.Range(t, lives) {
		running.Go(func() error {
			t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { newLife(t, seed).run(seed) })
			return nil
		})
	}
	_ = running.Wait()
}

// life is a fleet in this process, and the truth about its programs.
type life struct {
	t      *testing.T
	random *rand.Rand
	dir    string
	log    *slog.Logger

	fleet      *fleettest.Fleet
	links      *link.Links
	global     string
	operator   globalv1.OperatorServiceClient
	generation gossip.Generation
	router     string
	endRouter  func()         // nil while the router is down
	hosts      []*host        // without the dead ones
	proxy      catalog.Config // without a home
	witness    witnesses      // the first has a home

	programs map[netip.AddrPort]*program
	claims   []*claim
	lostHost bool
	waits    bool             // the present event waits for the catalogs
	isAhead  bool             // the life has not waited for them after an earlier one
	names    int              // of hosts and machines so far
	proofs   map[evidence]int // stale routes that had to leave
}

func newLife(t *testing.T, seed uint64) *life {
	dir, err := os.MkdirTemp("", "life") // t.TempDir is too long for a unix socket
	harness.Check(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the logs are in", dir)
		} else {
			harness.Check(t, os.RemoveAll(dir))
		}
	})
	l := &life{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), dir: dir, fleet: fleettest.New(t), links: link.New(link.Config{}),
		router: fleettest.Nowhere(t), programs: map[netip.AddrPort]*program{}, proofs: map[evidence]int{},
		generation: gossip.Generation{Number: 1, Bits: 7},
	}
	l.log = l.logger("life")
	l.startGlobal()
	l.startRouter()
	for range 3 {
		l.hosts = append(l.hosts, l.newHost(freeSockets(t, 2+socketsOfHost)))
	}
	for _, h := range l.hosts {
		h.startNode()
		h.startDaemon()
		l.deploy(h)
		l.deploy(h)
		l.deployContainer(h)
	}
	files := l.fleet.Files(identity.ID{Role: identity.Client, Name: "proxy"})
	l.proxy = catalog.Config{Routers: []string{l.router}, Cert: files.Cert, Key: files.Key, CA: files.CA}
	atHome := l.proxy
	atHome.Home = home
	atHome.Logger = l.logger("catalog")
	abroad := l.proxy
	abroad.Logger = l.logger("catalog-abroad")
	l.witness = witnesses{newWitness(t, atHome, lifeApps...), newWitness(t, abroad, lifeApps...)}
	l.settle()
	return l
}

// run plays the events. The seed chooses the slow ones in turn, so that few lives have them all.
func (l *life) run(seed uint64) {
	slow := slowEvents[seed%uint64(len(slowEvents))]
	slowIsDue := true
	reseeds := seed%2 == 0
	for done := 0; done < eventsPerLife && !l.t.Failed(); {
		e, h := pick(l, events), pick(l, l.hosts)
		l.waits = l.random.IntN(3) == 0
		switch {
		case slowIsDue && done >= eventsPerLife/3 && slow.possible(l, h):
			e = slow
			slowIsDue = false
			l.waitFromNowOn()
		case reseeds && done == eventsPerLife*2/3:
			e = event{"the region is restored from a checkpoint", nil, (*life).restore}
			l.waitFromNowOn()
		case e.possible != nil && !e.possible(l, h):
			continue
		}
		done++
		l.logf("%d: %s: %s (waits: %t)", done, h.name, e.name, l.waits)
		e.happen(l, h)
		l.step()
	}
	if l.t.Failed() {
		return
	}
	l.logf("everything recovers")
	l.recover()
	l.logf("stale routes that left, by evidence: %v", l.proofs)
	if !reseeds {
		l.logf("the region is removed, and added again")
		l.removeRegion()
	}
}

// waitFromNowOn begins an event that needs to know what the catalogs have.
func (l *life) waitFromNowOn() {
	l.waits = true
	l.settle()
}

func (l *life) logf(format string, args ...any) {
	l.t.Helper()
	l.t.Logf(time.Now().Format("15:04:05.000 ")+format, args...)
	l.log.Info(fmt.Sprintf(format, args...))
}

func pick[T any](l *life, from []T) T { return from[l.random.IntN(len(from))] }

func shuffle[T any](l *life, list []T) []T {
	l.random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func (l *life) newName(prefix string) string {
	l.names++
	return fmt.Sprint(prefix, l.names)
}

// newHost returns a host on which nothing runs. One source is like Docker, and one may forget.
func (l *life) newHost(sockets []netip.AddrPort) *host {
	h := &host{life: l, name: l.newName("w"), gossip: sockets[0], grpc: sockets[1], sockets: slices.Clone(sockets[2:])}
	h.docker = l.newDocker(h.grpc.Addr())
	forgets := pick(l, []worker.Forgetting{worker.ForgetsSome, worker.ForgetsAll})
	h.sources = []*source{newSource("docker", worker.ForgetsNothing), newSource("agent", forgets)}
	return h
}

func (l *life) startGlobal() {
	at, _ := l.fleet.Global("g1")
	l.global = at.GRPC
	operator := l.fleet.Source(identity.ID{Role: identity.Operator, Name: "me"})
	conn, err := rpc.Dial(l.global, operator, func(identity.ID) error { return nil })
	harness.Check(l.t, err)
	l.t.Cleanup(func() { _ = conn.Close() })
	until(l.t, "the global node serves", func() error {
		status, err := globalv1.NewDirectoryServiceClient(conn).Status(l.t.Context(), &globalv1.StatusRequest{})
		if err == nil && !status.Serving {
			return errors.New(status.NotServingBecause)
		}
		return err
	})
	l.operator = globalv1.NewOperatorServiceClient(conn)
	l.addRegion()
}

func (l *life) addRegion() {
	_, err := l.operator.AddRegion(l.t.Context(), &globalv1.AddRegionRequest{Region: home, Generation: l.generationProto()})
	harness.Check(l.t, err)
}

func (l *life) generationProto() *clusterv1.Generation {
	return &clusterv1.Generation{Number: l.generation.Number, Bits: l.generation.Bits}
}

func (l *life) startRouter() {
	r, err := router.New(context.WithoutCancel(l.t.Context()), router.Config{
		Fleet: fleettest.Name, Node: "r1", Identity: l.fleet.Source(identity.ID{Role: identity.Router, Name: "r1"}),
		Data: filepath.Join(l.dir, "router"), GRPC: l.router, Globals: []string{l.global}, Logger: l.logger("router"), Version: "test",
	})
	harness.Check(l.t, err)
	l.endRouter = l.fleet.Go(r.Run)
}

func (l *life) stopRouter() {
	if l.endRouter != nil {
		l.endRouter()
		l.endRouter = nil
	}
}

//go:build integration

package cli_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	names "github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	"github.com/firebreak-dev/firebreak/region"
)

const firstGeneration = "1-0000000000000007"

// stepID names a step of the table of alarms.
type stepID struct {
	cause alarm.Cause
	index int
}

// scene is one case of TestEveryCommandOfAnAlarmWorksAsPrinted: a region of its own in a fleet
// that all cases share.
type scene struct {
	*fleet
	global, router string
	region         string
	me             person
	hosts          map[string]*host // by REGION/NODE
	*stage
}

// stage is what all scenes share.
type stage struct {
	ran sync.Map // stepID → true

	mu       sync.Mutex // guards the fields below
	status   outcome
	statusAt time.Time
}

// looks runs a command. The scenes share one recent answer of status, which asks every node.
func (s *scene) looks(args []string) outcome {
	if !slices.Equal(args, []string{"status", "-o", "json"}) {
		return s.me.runs(args...)
	}
	asked := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.statusAt.Before(asked) {
		<-time.After(time.Until(s.statusAt.Add(longestPause))) // meanwhile more scenes ask
		s.statusAt = time.Now()
		s.status = s.me.runs(args...)
	}
	return s.status
}

// refusedFor accepts a command that a guard refuses with the name of a flag.
func refusedFor(flag string) func(outcome) bool {
	return func(o outcome) bool { return o.code == exit.Failed && strings.Contains(o.err, flag) }
}

// answered accepts every outcome of a command that has reached its node.
func answered(o outcome) bool { return o.code != exit.Unanswered }

// host is the host of a region node, which keeps its disk and its addresses over restarts.
type host struct {
	worker
	scene *scene
	cfg   region.Config
	ended chan struct{} // closed when the node has stopped
}

// list adds the region to the list of regions.
func (s *scene) list() {
	s.me.acts(ok, words("region add "+s.region+" --generation "+firstGeneration+" --node "+s.global)...)
}

// host prepares a node of the region, whose alarms wait for no timer.
func (s *scene) host(name string, seeds ...*host) *host {
	s.t.Helper()
	dir := shortdir.New(s.t)
	h := &host{scene: s, worker: worker{t: s.t, socket: filepath.Join(dir, "s")}}
	h.cfg = region.Config{
		Fleet: "acme", Region: names.Region(s.region), Node: names.Worker(name), Generation: gossip.Generation{Number: 1, Bits: 7}, Data: filepath.Join(dir, "d"),
		Identity: s.Source(identity.ID{Role: identity.Gateway, Region: s.region, Name: name}), Gateway: true, Globals: []string{s.global},
		Gossip: loopback.Host() + ":0", GRPC: loopback.Host() + ":0", Socket: h.socket, Durability: sqlite.OS, Version: "test", AlarmsEarlier: time.Hour,
	}
	for _, seed := range seeds {
		h.cfg.Seeds = append(h.cfg.Seeds, seed.cfg.Gossip)
	}
	s.hosts[s.region+"/"+name] = h
	return h
}

// start starts the node. Its worker has no daemon, so nobody lists its machines.
func (h *host) start() *host {
	h.t.Helper()
	n, err := region.New(h.t.Context(), h.cfg)
	if err != nil {
		h.t.Fatal(err)
	}
	h.cfg.Gossip, h.cfg.GRPC = n.Addresses().Gossip, n.Addresses().GRPC
	ended := make(chan struct{})
	h.ended = ended
	h.stop = h.scene.Go(func(ctx context.Context) error {
		defer close(ended)
		if err := n.Run(ctx); !errors.Is(err, region.ErrRestart) {
			return err
		}
		return nil
	})
	return h
}

// listed sends the list of an empty worker.
func (h *host) listed() *host {
	h.t.Helper()
	h.does("reconcile -f -")
	return h
}

// does runs a machine command on the host once. The command must succeed.
func (h *host) does(line string) {
	h.t.Helper()
	h.gets(ok, line)
}

// gets runs a machine command on the host once. want must accept its outcome.
func (h *host) gets(want func(outcome) bool, line string) {
	h.t.Helper()
	h.scene.me.acts(want, words("machine "+line+" --socket "+h.socket)...)
}

// has waits until the node knows a machine.
func (h *host) has(id string) {
	h.t.Helper()
	h.scene.me.sees(ok, "machine", "get", id, "--socket", h.socket)
}

// misses waits until the node no longer takes a stopped peer for alive.
func (h *host) misses(peer *host) {
	h.t.Helper()
	h.scene.me.sees(hasLost(string(h.cfg.Node), string(peer.cfg.Node)), "status", "-o", "json", "--socket", h.socket)
}

// machines writes a file with n machines, and returns its path. In line, # stands for the number.
func (s *scene) machines(n int, line string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintln(&text, strings.ReplaceAll(line, "#", fmt.Sprint(i)))
	}
	return s.write("machines", []byte(text.String()))
}

// one starts a region of one node.
func (s *scene) one() *host {
	s.list()
	return s.host("w1").start().listed()
}

// two starts a region of two nodes.
func (s *scene) two() (w1, w2 *host) {
	w1 = s.one()
	return w1, s.host("w2", w1).start().listed()
}

package worker_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

func (s *source) verified() worker.Source {
	out := s.Source()
	out.Verify = true
	return out
}

// udp returns a machine whose port the daemon cannot try, so that a test needs no network.
func udp(id, app string, port int) worker.Machine {
	return worker.Machine{ID: id, App: app, Addresses: []string{"192.0.2.1"}, Services: []worker.Service{{Port: port, Protocol: "udp"}}}
}

func (s *scene) hasUnconfirmed(want ...string) {
	s.Helper()
	synctest.Wait()
	var got []string
	for id, row := range s.node.Rows() {
		if trait.Of(row.Metadata).Unconfirmed {
			got = append(got, id)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		s.Errorf("the unconfirmed machines are %q, want %q", got, want)
	}
}

func TestMachineLosesItsRankAfterAMinuteWithoutItsSource(t *testing.T) {
	play(t, func(s *scene) {
		agent := (&source{name: "agent"}).set(udp("a", "dns", 1))
		own := (&source{name: "own"}).set(udp("b", "dns", 2))
		s.start(agent.verified(), own.Source())
		n := s.writes(func() {
			agent.fail(errors.New("it restarts"))
			own.fail(errors.New("it restarts"))
			time.Sleep(59 * time.Second)
		})
		if n != 0 {
			t.Errorf("%d writes in the first minute", n)
		}
		time.Sleep(2 * time.Second)
		s.hasUnconfirmed("a")
		s.start()
		s.hasUnconfirmed("a")
		agent.set(udp("a", "dns", 1))
		time.Sleep(15 * time.Second)
		s.hasUnconfirmed()
		s.has("a started, b started")
	})
}

func TestOnlyANewMachineDisplacesAnUnconfirmedOne(t *testing.T) {
	play(t, func(s *scene) {
		docker := (&source{name: "docker"}).set(udp("proxy", "proxy", 1))
		agent := (&source{name: "agent"}).set(udp("blog", "blog", 1), udp("shop", "shop", 2))
		s.start(docker.verified(), agent.verified())
		time.Sleep(time.Minute)
		agent.fail(errors.New("it was killed"))
		s.has("blog started, proxy started, shop started")
		docker.set(udp("proxy", "proxy", 1), udp("admin", "admin", 2))
		s.has("admin started, blog started, proxy started")

		docker.set(udp("proxy", "proxy", 1))
		s.node.LoseDisk() // the daemon merges all lists again
		time.Sleep(time.Hour)
		s.has("proxy started") // the agent's last list does not bring it back
		agent.set(udp("blog", "blog", 1), udp("shop", "shop", 2))
		time.Sleep(15 * time.Second)
		s.has("blog started, proxy started, shop started")
	})
}

// Docker stops its containers before it restarts, and may then give their ports to others.
func TestTerminatingMachineEndsWhenItsSourceFails(t *testing.T) {
	play(t, func(s *scene) {
		docker := (&source{name: "docker"}).set(udp("a", "dns", 1))
		s.start(docker.verified())
		docker.set(with(udp("a", "dns", 1), func(m *worker.Machine) { m.State = worker.Terminating }))
		s.has("a stopping")
		docker.fail(errors.New("it restarts"))
		s.has("")
	})
}

func TestRestartOfTheDaemonLeavesATerminatingMachineAlone(t *testing.T) {
	play(t, func(s *scene) {
		docker := (&source{name: "docker"}).set(udp("a", "dns", 1))
		s.start(docker.verified())
		docker.set(with(udp("a", "dns", 1), func(m *worker.Machine) { m.State = worker.Terminating }))
		s.has("a stopping")
		s.start()
		if row := s.node.Rows()["a"]; !trait.Of(row.GetMetadata()).Terminating {
			t.Errorf("it is no longer a last resort: %v", row)
		}
	})
}

// withdraw ends a row behind the daemon's back, as the node does for a daemon that hangs.
func (s *scene) withdraw(id string) {
	if _, err := s.node.Withdraw(s.Context(), &regionv1.WithdrawRequest{Ids: []string{id}}); err != nil {
		s.Fatal(err)
	}
}

func TestOutdatedListDoesNotBringBackWhatTheNodeHasWithdrawn(t *testing.T) {
	play(t, func(s *scene) {
		files := (&source{name: "files"}).set(udp("a", "dns", 1), udp("b", "dns", 2))
		s.start(files.verified())
		s.withdraw("a")
		s.withdraw("b")
		time.Sleep(30*time.Second + 250*time.Millisecond) // the daemon has compared its rows
		s.has("")
		files.set(udp("b", "dns", 2))
		time.Sleep(2 * time.Second)
		s.has("b started")
	})
}

// A region speaks for itself again once its daemons have confirmed their rows.
func TestMachinesReturnBeforeTheConfirmationAfterAReseed(t *testing.T) {
	play(t, func(s *scene) {
		docker := (&source{name: "docker"}).set(udp("a", "dns", 1))
		node := &reseeded{Node: s.node}
		s.daemon, s.stop = run(s.T, worker.Config{Node: node, Sources: []worker.Source{docker.verified()}})
		s.has("a started")
		s.node.Calls()
		node.generation.Add(1)
		s.node.LoseDisk()
		s.has("a started")
		if calls, _ := s.node.Calls(); !slices.Equal(calls, []string{"publish", "confirm"}) {
			t.Errorf("the calls are %q", calls)
		}
	})
}

// reseeded is a node whose generation can change.
type reseeded struct {
	*nodetest.Node
	generation atomic.Uint64
}

func (n *reseeded) Status(ctx context.Context, r *regionv1.StatusRequest, _ ...grpc.CallOption) (*regionv1.StatusResponse, error) {
	status, err := n.Node.Status(ctx, r)
	status.Generation = &clusterv1.Generation{Number: n.generation.Load()}
	return status, err
}

func TestDaemonReadsItsRowsAfterItHasHung(t *testing.T) {
	play(t, func(s *scene) {
		a := udp("a", "dns", 1)
		agent := (&source{name: "agent"}).set(a)
		hang := make(chan struct{})
		s.daemon, s.stop = run(s.T, worker.Config{Node: hungReports{s.node, hang}, Sources: []worker.Source{agent.verified()}})
		time.Sleep(5 * time.Second)
		s.has("a started")
		s.withdraw("a")
		agent.set(withHealth(a, worker.Warning))
		synctest.Wait()
		close(hang)
		s.has("")
	})
}

// hungReports blocks the reports of a daemon that has published a machine, until a channel is closed.
type hungReports struct {
	*nodetest.Node
	until chan struct{}
}

func (n hungReports) ReportProblems(context.Context, *regionv1.ReportProblemsRequest, ...grpc.CallOption) (*regionv1.ReportProblemsResponse, error) {
	if len(n.Rows()) > 0 {
		<-n.until
	}
	return nil, nil
}

func TestDoubtBeginsWhileTheNodeIsDown(t *testing.T) {
	play(t, func(s *scene) {
		agent := (&source{name: "agent"}).set(udp("a", "dns", 1))
		node := &failingReads{RegionServiceClient: s.node}
		s.daemon, s.stop = run(s.T, worker.Config{Node: node, Sources: []worker.Source{agent.verified()}})
		s.has("a started")
		node.down.Store(true)
		time.Sleep(time.Minute)
		agent.fail(errors.New("it was killed"))
		time.Sleep(time.Minute)
		node.down.Store(false)
		time.Sleep(5 * time.Second)
		s.hasUnconfirmed("a")
	})
}

// failingReads is a node whose rows cannot be read while it is down.
type failingReads struct {
	regionv1.RegionServiceClient
	down atomic.Bool
}

func (n *failingReads) ListMachines(ctx context.Context, r *regionv1.ListMachinesRequest, _ ...grpc.CallOption) (regionv1.RegionService_ListMachinesClient, error) {
	if n.down.Load() {
		return nil, errors.New("the node is down")
	}
	return n.RegionServiceClient.ListMachines(ctx, r)
}

func TestMachineWithAnInvalidDescriptionIsUnconfirmed(t *testing.T) {
	play(t, func(s *scene) {
		invalid := worker.Machine{ID: "old", Err: errors.New("line 2"), Keep: true}
		files := (&source{name: "files"}).set(udp("old", "old", 1))
		s.start(files.verified())
		files.set(invalid)
		time.Sleep(2 * time.Minute)
		s.hasUnconfirmed("old")
		files.set(udp("old", "old", 1))
		s.hasUnconfirmed()
		files.set(invalid, udp("new", "new", 1))
		s.has("new started")
	})
}

func TestFailingMachineIsNoLastResortWhereAnotherAppIsHealthy(t *testing.T) {
	play(t, func(s *scene) {
		dead := withHealth(udp("dead", "blog", 1), worker.Failing)
		agent := (&source{name: "agent"}).set(withHealth(dead, worker.Passing))
		s.start(agent.verified())
		for _, step := range []struct {
			other worker.Machine
			want  bool
		}{
			{udp("other", "shop", 2), true},
			{withHealth(udp("other", "shop", 1), worker.Failing), true},
			{udp("other", "blog", 1), true},
			{udp("other", "shop", 1), false},
			{withHealth(udp("other", "shop", 1), worker.Failing), false}, // it still has the port
		} {
			agent.set(dead, step.other)
			synctest.Wait()
			if row := s.node.Rows()["dead"]; trait.Of(row.Metadata).IsLastResort() != step.want {
				t.Errorf("beside %+v: %v", step.other, row)
			}
		}
	})
}

func TestIgnoredSettingIsNamedAndCostsNoTraffic(t *testing.T) {
	play(t, func(s *scene) {
		from := (&source{name: "test"}).set(with(udp("a", "dns", 1), func(m *worker.Machine) { m.Ignored = "unknown label wieght" }))
		s.start(from.Source())
		s.has("a started")
		s.reports("test: a setting of the machine is ignored: a: unknown label wieght")
		from.set(udp("a", "dns", 1))
		s.reports("")
	})
}

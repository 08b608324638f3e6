package worker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/region/worker"
)

func (s *source) shared() worker.Source {
	out := s.verified()
	out.Local = true
	out.Shared = true
	out.Forgets = worker.ForgetsNothing
	return out
}

// replica is a node whose daemon has a shared source.
type replica struct {
	*realNode
	*source
	stopDaemon func()
}

func startReplica(t *testing.T, f *fleettest.Fleet, name string, seeds []string, pods ...worker.Machine) replica {
	r := replica{source: (&source{name: "pods"}).set(pods...)}
	r.realNode = startNode(t, f, name, func(c *region.Config) { c.Seeds = seeds })
	d, stop := r.run(r.shared())
	r.stopDaemon = stop
	synced(t, d)
	return r
}

// serves waits until readers get these machines of the app web.
func (n *realNode) serves(want string) {
	n.t.Helper()
	fleettest.Eventually(n.t, "the machines "+want+" at "+n.name, func() bool {
		var words []string
		stream, err := n.ListMachines(n.t.Context(), &regionv1.ListMachinesRequest{App: "web"})
		for err == nil {
			var part *regionv1.ListMachinesResponse
			part, err = stream.Recv()
			for _, m := range part.GetMachines() {
				words = append(words, m.Id)
				if m.Unconfirmed {
					words = append(words, "unconfirmed")
				}
			}
		}
		return strings.Join(words, " ") == want
	})
}

// pod has no port, so that nothing is dialled while it is unconfirmed.
func pod(name string) worker.Machine { return worker.Machine{ID: name, App: "web"} }

func TestReadersGetTheListOfACurrentReplicaOrElseOfTheLastOne(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	r1 := startReplica(t, f, "r1", nil, pod("a"))
	r1.serves("a.cluster.iad")
	r2 := startReplica(t, f, "r2", []string{r1.Gossip}, pod("b"))
	fleettest.Eventually(t, "an alarm at the replica that is not shown", func() bool {
		alarms := append(r1.status().GetAlarms(), r2.status().GetAlarms()...)
		return strings.Contains(strings.Join(alarms, " "), "disagree about")
	})

	r1.fail(errors.New("no answer"))
	r1.serves("b.cluster.iad")
	r2.fail(errors.New("no answer"))
	r1.serves("b.cluster.iad unconfirmed")

	r1.set()
	r2.serves("")
	r2.set(pod("c"))
	r1.stopDaemon()
	r1.serves("c.cluster.iad")

	_, err := r2.DrainMachines(t.Context(), &regionv1.DrainMachinesRequest{Ids: []string{"c"}})
	if err == nil || !strings.Contains(err.Error(), "delete its pod") {
		t.Errorf("the drain of one copy: %v", err)
	}

	if _, err := machineadmin.FindReturning(t.Context(), r2.realNode, []string{"c.r2.iad"}); !errors.Is(err, trait.ErrShared) {
		t.Errorf("before the withdrawal of one copy: %v", err)
	}

	r3 := startReplica(t, f, "r3", []string{r1.Gossip}, pod("d"))
	r2.Stop()
	r3.serves("d.cluster.iad")
	r1.serves("d.cluster.iad")
}

// freezingNode notes whether the daemon calls itself current, and can block one report.
type freezingNode struct {
	regionv1.RegionServiceClient
	current, freeze atomic.Bool
	thaw            chan struct{}
}

func (n *freezingNode) ReportProblems(_ context.Context, r *regionv1.ReportProblemsRequest, _ ...grpc.CallOption) (*regionv1.ReportProblemsResponse, error) {
	if n.freeze.Swap(false) {
		<-n.thaw
	}
	n.current.Store(r.GetSharedSourceCurrent())
	return &regionv1.ReportProblemsResponse{}, nil
}

func TestADaemonThatWasFrozenIsNotCurrentUntilItsSourceCouldHaveFailed(t *testing.T) {
	play(t, func(s *scene) {
		n := &freezingNode{RegionServiceClient: s.node, thaw: make(chan struct{})}
		run(s.T, worker.Config{Node: n, Sources: []worker.Source{(&source{name: "pods"}).set(pod("a")).shared()}})
		currentAfter := func(d time.Duration, want bool) {
			s.Helper()
			time.Sleep(d)
			if n.current.Load() != want {
				s.Errorf("current: %v", !want)
			}
		}
		currentAfter(2*time.Second, true)
		n.freeze.Store(true)
		time.Sleep(time.Minute)
		close(n.thaw)
		currentAfter(8*time.Second, false)
		currentAfter(5*time.Second, true)
	})
}

func TestAReplicaThatRestartsWithPodsThatItCannotListIsNotCurrent(t *testing.T) {
	play(t, func(s *scene) {
		n := &freezingNode{RegionServiceClient: s.node}
		cluster := (&source{name: "pods"}).set(pod("shop.a"))
		cfg := worker.Config{Node: n, Sources: []worker.Source{cluster.shared()}}
		expect := func(want bool) {
			s.Helper()
			time.Sleep(time.Minute)
			if n.current.Load() != want {
				s.Errorf("current: %v", !want)
			}
		}
		_, stop := run(s.T, cfg)
		expect(true)
		cluster.set(worker.Machine{ID: "shop.*", KeepPrefix: "shop.", Err: errors.New("forbidden")})
		expect(true)
		stop()
		run(s.T, cfg)
		expect(false)
		cluster.set(pod("shop.b"))
		expect(true)
	})
}

// slowWithdrawals takes a millisecond for each machine.
type slowWithdrawals struct{ regionv1.RegionServiceClient }

func (n slowWithdrawals) Withdraw(ctx context.Context, r *regionv1.WithdrawRequest, _ ...grpc.CallOption) (*regionv1.WithdrawResponse, error) {
	time.Sleep(time.Duration(len(r.GetIds())) * time.Millisecond)
	return n.RegionServiceClient.Withdraw(ctx, r)
}

func TestThousandsOfPodsAreRepairedAndEndWithoutDelayingANewOne(t *testing.T) {
	play(t, func(s *scene) {
		var pods []worker.Machine
		for i := range 4000 {
			pods = append(pods, pod(fmt.Sprint("p", i)))
		}
		cluster := (&source{name: "pods"}).set(pods...)
		run(s.T, worker.Config{Node: slowWithdrawals{s.node}, Sources: []worker.Source{cluster.shared()}})
		time.Sleep(time.Second)
		if _, err := s.node.Withdraw(s.Context(), &regionv1.WithdrawRequest{Ids: []string{"p0.w1.iad"}}); err != nil || len(s.node.Rows()) == len(pods) {
			s.Fatalf("the pod was not withdrawn: %v", err)
		}
		time.Sleep(50 * time.Second)
		if s.node.Rows()["p0.w1.iad"] == nil {
			s.Error("a pod that was withdrawn by hand has not returned")
		}

		cluster.set()
		time.Sleep(100 * time.Millisecond)
		cluster.set(pod("new"))
		time.Sleep(time.Second)
		if s.node.Rows()["new.w1.iad"] == nil {
			s.Error("the new pod waits for the withdrawals")
		}
		time.Sleep(5 * time.Second)
		s.has("new.w1.iad started")
	})
}

// slowNode takes most of a second for each withdrawal, and notes the longest time between two reports.
type slowNode struct {
	regionv1.RegionServiceClient
	reported time.Time
	silence  time.Duration
}

func (n *slowNode) Withdraw(ctx context.Context, r *regionv1.WithdrawRequest, _ ...grpc.CallOption) (*regionv1.WithdrawResponse, error) {
	time.Sleep(900 * time.Millisecond)
	return n.RegionServiceClient.Withdraw(ctx, r)
}

func (n *slowNode) ReportProblems(context.Context, *regionv1.ReportProblemsRequest, ...grpc.CallOption) (*regionv1.ReportProblemsResponse, error) {
	n.silence = max(n.silence, time.Since(n.reported))
	n.reported = time.Now()
	return &regionv1.ReportProblemsResponse{}, nil
}

func TestAReplicaSendsHeartbeatsWhileThousandsOfPodsEnd(t *testing.T) {
	play(t, func(s *scene) {
		var pods []worker.Machine
		for i := range 10000 {
			pods = append(pods, pod(fmt.Sprint(i)))
		}
		n := &slowNode{RegionServiceClient: s.node, reported: time.Now()}
		cluster := (&source{name: "pods"}).set(pods...)
		d, stop := run(s.T, worker.Config{Node: n, Sources: []worker.Source{cluster.shared()}})
		synced(s.T, d)
		cluster.set()
		synced(s.T, d)
		stop()
		if n.silence > 2*time.Second {
			s.Errorf("the daemon was silent for %v", n.silence)
		}
	})
}

package worker_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

const callTakes = 10 * time.Millisecond

// loggingNode takes callTakes for each write, and notes the ids in the order of their writes.
type loggingNode struct {
	regionv1.RegionServiceClient

	mu  sync.Mutex
	ids []string
}

func (n *loggingNode) log(ids []string) {
	time.Sleep(callTakes)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ids = append(n.ids, ids...)
}

func (n *loggingNode) take() (ids []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	ids, n.ids = n.ids, nil
	return ids
}

func (n *loggingNode) Publish(ctx context.Context, r *regionv1.PublishRequest, _ ...grpc.CallOption) (*regionv1.PublishResponse, error) {
	var ids []string
	for _, m := range r.GetMachines() {
		ids = append(ids, m.GetId())
	}
	n.log(ids)
	return n.RegionServiceClient.Publish(ctx, r)
}

func (n *loggingNode) Withdraw(ctx context.Context, r *regionv1.WithdrawRequest, _ ...grpc.CallOption) (*regionv1.WithdrawResponse, error) {
	n.log(r.GetIds())
	return n.RegionServiceClient.Withdraw(ctx, r)
}

// startLogged starts a daemon with a trusted source, and waits for its first list.
func (s *scene) startLogged(list ...worker.Machine) (*source, *loggingNode) {
	from := (&source{name: "test"}).set(list...)
	trusted := from.Source()
	trusted.Trusted = true
	n := &loggingNode{RegionServiceClient: s.node}
	s.daemon, s.stop = run(s.T, worker.Config{Node: n, Sources: []worker.Source{trusted}})
	synced(s.T, s.daemon)
	n.take()
	return from, n
}

// many returns machines of the app web with the ids PREFIX0000 and so on.
func many(prefix string, count, port int) (list []worker.Machine) {
	for i := range count {
		list = append(list, web(fmt.Sprintf("%s%04d", prefix, i), port))
	}
	return list
}

func TestASmallChangeWaitsForOnePartOfALargeOne(t *testing.T) {
	z := withHealth(web("z", 79), worker.Passing)
	for name, after := range map[string][]worker.Machine{
		"failure":     {withHealth(z, worker.Failing)},
		"stop":        {with(z, func(m *worker.Machine) { m.State = worker.Stopping })},
		"end":         nil,
		"new address": {withHealth(web("z", 78), worker.Passing)},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *scene) {
				from, n := s.startLogged(append(many("m", 3000, 80), z)...)
				from.set(append(many("m", 3000, 81), z)...)
				time.Sleep(callTakes * 3 / 2)
				n.take()
				from.set(append(many("m", 3000, 81), after...)...)
				synced(s.T, s.daemon)
				ids := n.take()
				if ahead := slices.Index(ids, "z"); ahead < 0 || ahead > 1000 || len(ids) != 2501 {
					t.Errorf("%d of %d writes were ahead of it, want at most 1000 of 2501", ahead, len(ids))
				}
			})
		})
	}
}

func TestAFailureInALargeListGoesFirst(t *testing.T) {
	play(t, func(s *scene) {
		z := withHealth(web("z", 79), worker.Passing)
		from, n := s.startLogged(append(many("m", 2000, 80), z)...)
		from.set(append(many("m", 2000, 81), withHealth(z, worker.Failing))...)
		synced(s.T, s.daemon)
		if ahead := slices.Index(n.take(), "z"); ahead != 1 {
			t.Errorf("%d writes were ahead of the failure, want only its replacement", ahead)
		}
	})
}

func TestAnEndThatOvertakesBringsItsReplacement(t *testing.T) {
	play(t, func(s *scene) {
		inShop := func(m *worker.Machine) { m.App = "shop" }
		old, next := with(web("old", 1), inShop), with(web("z", 2), inShop)
		from, n := s.startLogged(old)
		from.set(append(many("m", 3000, 80), old, next)...)
		time.Sleep(callTakes / 2)
		from.set(append(many("m", 3000, 80), next)...)
		synced(s.T, s.daemon)
		ids := n.take()
		if started, ended := slices.Index(ids, "z"), slices.Index(ids, "old"); started > ended || ended > 1000 {
			t.Errorf("the new machine was write %d, and the end of the old one write %d", started, ended)
		}
	})
}

func TestAFlowOfChangesLetsTheBacklogThrough(t *testing.T) {
	play(t, func(s *scene) {
		from, _ := s.startLogged()
		for port := 1; port < 20; port++ {
			from.set(slices.Concat(many("a", 600, port), many("m", 2000, 80))...)
			time.Sleep(callTakes)
		}
		if s.node.Rows()["m1999"] == nil {
			t.Error("later changes have kept a machine from being published")
		}
	})
}

func TestListsThatChangeDuringTheirWritesEndInTheLastOne(t *testing.T) {
	seeded.Check(t, func(rt *rapid.T) {
		type step struct{ first, count, port, wait int }
		steps := rapid.SliceOfN(rapid.Custom(func(rt *rapid.T) step {
			number := func(most int) int { return rapid.IntRange(0, most).Draw(rt, "number") }
			return step{first: number(6) * 100, count: number(12) * 100, port: 80 + number(1), wait: number(3)}
		}), 2, 4).Draw(rt, "steps")
		var got, want map[string]uint32
		play(t, func(s *scene) {
			from, _ := s.startLogged()
			for _, step := range steps {
				list := many("m", step.first+step.count, step.port)[step.first:]
				from.set(list...)
				time.Sleep(time.Duration(step.wait) * callTakes / 2)
				synctest.Wait()
				want = map[string]uint32{}
				for _, m := range list {
					want[m.ID] = uint32(step.port)
				}
			}
			synced(s.T, s.daemon)
			got = map[string]uint32{}
			for id, row := range s.node.Rows() {
				got[id] = row.GetServices()[0].GetPort()
			}
		})
		if !maps.Equal(got, want) {
			rt.Fatalf("the node's %d rows differ from the last list of %d", len(got), len(want))
		}
	})
}

func TestAReplacementThatChangesWhileItWaitsStaysAheadOfTheEnd(t *testing.T) {
	inOwnApps := func(list []worker.Machine) []worker.Machine {
		for i := range list {
			list[i].App = fmt.Sprint("app-", i)
		}
		return list
	}
	play(t, func(s *scene) {
		from, n := s.startLogged(inOwnApps(many("old", 2000, 80))...)
		from.set(inOwnApps(many("new", 2000, 81))...)
		time.Sleep(callTakes / 2)
		from.set(inOwnApps(many("new", 2000, 82))...)
		synced(s.T, s.daemon)
		ids := n.take()
		if started, ended := slices.Index(ids, "new1999"), slices.Index(ids, "old1999"); started > ended {
			t.Errorf("the new machine was write %d, and the end of the old one write %d", started, ended)
		}
	})
}

func TestAPartThatFailsDuringAHandOverIsWrittenAgain(t *testing.T) {
	play(t, func(s *scene) {
		from, _ := s.startLogged()
		from.set(many("m", 2000, 80)...)
		time.Sleep(callTakes / 2)
		writes := 0
		s.node.Fail(func() (before, after error) {
			if writes++; writes == 2 {
				return context.DeadlineExceeded, nil
			}
			return nil, nil
		})
		if _, err := s.daemon.Move(s.T.Context(), "m0000", "fra/w2"); err == nil {
			t.Error("the move has not met the failure")
		}
		time.Sleep(5 * time.Second)
		if n := len(s.node.Rows()); n != 2000 {
			t.Errorf("the node has %d of 2000 machines", n)
		}
	})
}

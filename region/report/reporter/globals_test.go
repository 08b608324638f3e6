package reporter_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/report/reporter"
)

// learner is a reporter whose list of global nodes the test changes. The address "refuses" refuses
// every session, and nothing answers at addresses without a node.
type learner struct {
	*reporter.Reporter
	list  atomic.Value // a string of addresses
	dials atomic.Int64
}

func startLearner(t *testing.T, v *view, nodes map[string]*node) *learner {
	l := &learner{}
	l.list.Store("")
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if nodes[addr] == nil {
			return nil, errors.New("no answer")
		}
		return nodes[addr].lis.DialContext(ctx)
	}
	var err error
	l.Reporter, err = reporter.New(reporter.Config{
		Fleet: "test", Region: "iad", Node: "n1", Generation: generation, View: v,
		LearnedGlobals: func() ([]string, <-chan struct{}) { return strings.Fields(l.list.Load().(string)), nil },
		Dial: func(addr string) (*grpc.ClientConn, error) {
			if l.dials.Add(1); addr == "refuses" {
				return nil, status.Error(codes.FailedPrecondition, "no such region")
			}
			plain := grpc.WithTransportCredentials(insecure.NewCredentials())
			return grpc.NewClient("passthrough:"+addr, plain, grpc.WithContextDialer(dial))
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	go l.Run(t.Context())
	t.Cleanup(func() {
		for _, n := range nodes {
			n.srv.Stop()
		}
	})
	return l
}

func TestReportsMoveToALearnedGlobalNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newNode(), newNode()
		l := startLearner(t, newView(map[fleet.App]int{"web": 1}), map[string]*node{"a": a, "b": b})
		for _, step := range []struct {
			list string
			to   *node
		}{{"a", a}, {"b", b}} {
			l.list.Store(step.list)
			after(20 * time.Second)
			if _, _, confirmed, _ := step.to.numbers(); step.to.class("web") != 1 || confirmed == 0 {
				t.Errorf("%s has class %d and %d confirmations", step.list, step.to.class("web"), confirmed)
			}
			step.to.srv.Stop()
		}
		l.list.Store("")
		before := l.dials.Load()
		after(time.Minute)
		if n := l.dials.Load() - before; n > 0 {
			t.Errorf("%d dials of addresses that have left the list", n)
		}
	})
}

func TestAListThatKeepsChangingDisturbsNoSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newNode()
		l := startLearner(t, newView(map[fleet.App]int{"web": 1}), map[string]*node{"a": a})
		l.list.Store("a")
		after(3 * time.Second)
		_, _, before, _ := a.numbers()
		for i := range 2000 {
			l.list.Store([]string{"", fmt.Sprint("dead", i, " a a"), "refuses"}[i%3])
			after(10 * time.Millisecond)
			if len(l.Alarms()) > 0 || !l.Active() {
				t.Fatalf("alarms %v, active %v", l.Alarms(), l.Active())
			}
		}
		batches, _, confirmed, sessions := a.numbers()
		if batches != 1 || confirmed-before != 10 || sessions != 1 || l.dials.Load() > 100 {
			t.Errorf("%d batches, %d confirmations in 20 s, %d sessions, %d dials; want 1, 10, 1 and at most 100",
				batches, confirmed-before, sessions, l.dials.Load())
		}
	})
}

func TestTheRefusalOfARemovedGlobalNodeIsNoAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLearner(t, newView(nil), nil)
		for i, list := range []string{"dead", "refuses dead", "dead"} {
			l.list.Store(list)
			after(10 * time.Second)
			if len(l.Alarms()) != i%2 {
				t.Errorf("list %q: alarms %v", list, l.Alarms())
			}
		}
	})
}

package daemon_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/daemon"
)

func newRegistry(sourced *atomic.Int64) *daemon.Registry {
	return daemon.New(daemon.Config{
		Self:    claim.Location{Region: "iad", Worker: "w1"},
		Sourced: func(context.Context) (int, error) { return int(sourced.Load()), nil },
	})
}

func connect(t *testing.T, r *daemon.Registry, exclusive bool) (disconnect func()) {
	t.Helper()
	disconnect, err := r.Connect(&regionv1.InstructionsRequest{Client: "first", Exclusive: exclusive})
	if err != nil {
		t.Fatal(err)
	}
	return disconnect
}

func TestDaemonsShareAWorkerUnlessOneIsExclusive(t *testing.T) {
	for _, c := range []struct{ first, second bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		r := newRegistry(nil)
		disconnect := connect(t, r, c.first)
		if refused := r.CheckFullList() != nil; refused != c.first {
			t.Errorf("%+v: a full list is refused: %v", c, refused)
		}
		_, err := r.Connect(&regionv1.InstructionsRequest{Exclusive: c.second})
		if (err != nil) != (c.first || c.second) || err != nil && !strings.Contains(err.Error(), `"first"`) {
			t.Errorf("%+v: %v", c, err)
		}
		disconnect()
		connect(t, r, c.second)
	}
}

func TestProblemsAreBoundedAndEndWithTheirDaemon(t *testing.T) {
	r := newRegistry(nil)
	problems := []*regionv1.Problem{
		{Kind: 99}, {Kind: regionv1.ProblemKind_PROBLEM_KIND_MISSING, Source: "consul", Machines: []string{"a", "b"}},
	}
	for i := range 998 {
		problems = append(problems, &regionv1.Problem{
			Kind: regionv1.ProblemKind_PROBLEM_KIND_LEFT_OUT, Machines: []string{fmt.Sprint(i)}, Detail: strings.Repeat("x", 4000),
		})
	}
	if r.Report(problems) == nil {
		t.Error("it takes problems without a daemon")
	}
	disconnect := connect(t, r, true)
	if err := r.Report(problems); err != nil || r.Report(append(problems, problems[0])) == nil {
		t.Errorf("the limit is not 1,000 problems: %v", err)
	}
	texts := r.Alarms().Texts()
	if len(texts) != 7 || len(texts[1]) > 1000 || !strings.Contains(texts[6], "993 more") || !slices.Equal(r.Missing(), []string{"a", "b"}) {
		t.Errorf("alarms %q, missing %v", texts, r.Missing())
	}
	if disconnect(); len(r.Alarms())+len(r.Missing()) > 0 {
		t.Errorf("without a daemon: %v", r.Alarms())
	}
}

func TestDaemonThatIsGoneIsAnAlarmWhileItsMachinesStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sourced atomic.Int64
		r := newRegistry(&sourced)
		go func() { _ = r.Run(t.Context()) }()
		after := func(d time.Duration, want int, what string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := r.Alarms().Texts(); len(got) != want {
				t.Errorf("%s: %q", what, got)
			}
		}
		after(time.Hour, 0, "no machine has a source")
		disconnect := connect(t, r, true)
		sourced.Store(3)
		after(time.Hour, 0, "the daemon runs")
		disconnect()
		after(29*time.Second, 0, "it restarts")
		after(11*time.Second, 1, "it is gone")
		disconnect = connect(t, r, true)
		after(0, 0, "it is back")
		disconnect()
		after(time.Minute, 1, "it is gone again")
		sourced.Store(0)
		after(10*time.Second, 0, "its machines were withdrawn")
	})
}

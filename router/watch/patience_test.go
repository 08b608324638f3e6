package watch_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
)

var runsIt = directory.AppStatus{Region: "iad", Class: 1, Part: coverage.Part{Region: "iad", State: coverage.Live}}

// watched returns a client's watch of web with one region, whose events come from r.
type watched struct {
	*watch.Session
	r   *watch.Region
	sub watch.Subscriber
}

func (w *watched) begin(now instant.Instant) {
	w.AddApp("web", now)
	if w.UpdateStatus("web", runsIt, func() bool { return false }) == watch.Subscribe {
		w.r.Add(w.sub, "web", now)
	}
}

// told returns the messages that the client gets at a time, and the AppSynced among them.
func (w *watched) told(now instant.Instant) (msgs []*routerv1.WatchResponse, done *routerv1.AppSynced) {
	events, _ := w.r.Drain(nil, w.sub, all, now)
	w.Handle("iad", events)
	w.Announce([]fleet.Region{"iad"}, 0, func(fleet.Region, fleet.App) directory.AppStatus { return runsIt }, now)
	msgs = responses(w.TakeMessages())
	for _, m := range msgs {
		if m.GetAppSynced() != nil {
			done = m.GetAppSynced()
		}
	}
	return msgs, done
}

// The stream to a region ends when nobody watches there. The next client is not told that
// the region is unreachable, as no stream has been tried yet.
func TestRegionIsUnreachableOnlyAfterATryThatFailed(t *testing.T) {
	for _, ended := range []string{"closed", "lost", "lost, and the last watcher left"} {
		r := newRegion()
		r.Connected()
		r.Add(1, "web", at(0))
		if ended == "lost, and the last watcher left" {
			r.Lost("it went away", at(0))
		}
		r.Leave(1)
		if ended == "closed" {
			r.Lost("", at(0))
		} else {
			r.Lost("it went away", at(0))
		}
		w := &watched{watch.NewSession(), r, 2}
		w.begin(at(time.Minute))
		if msgs, done := w.told(at(time.Minute)); done != nil || len(msgs) > 0 && msgs[len(msgs)-1].GetStatus() != nil {
			t.Errorf("%s: told %v before anybody tried", ended, msgs)
		}
		r.Lost("connection refused", at(time.Minute))
		if _, done := w.told(at(time.Minute)); done.GetCoverage()[0].GetDetail() != "connection refused" {
			t.Errorf("%s: told %v after a try that failed", ended, done)
		}
	}
}

// An app with many machines is announced once all have arrived, however long that takes. If
// its region sends nothing for two seconds, the app is announced without it.
func TestAppIsAnnouncedOnceItsMachinesHaveCome(t *testing.T) {
	for _, silent := range []bool{false, true} {
		w := &watched{watch.NewSession(), newRegion(), 1}
		w.r.Connected()
		w.begin(at(0))
		feed(t, w.r, ready, begin(1))
		now := time.Duration(0)
		for i := range 10 {
			now += time.Second
			feed(t, w.r, machine(1, fmt.Sprint("m", i), 1))
			if _, done := w.told(at(now)); done != nil {
				t.Fatalf("announced after %v, while machines came", now)
			}
		}
		if silent {
			_, done := w.told(at(now + 3*time.Second))
			if done == nil || done.GetComplete() {
				t.Errorf("after 3 s of silence: %v, want what is there, as incomplete", done)
			}
			continue
		}
		feed(t, w.r, synced(1))
		if _, done := w.told(at(now)); !done.GetComplete() {
			t.Errorf("with all that there is: %v, want complete", done)
		}
	}
}

// While the brake holds a withdrawal, the region has the state Braked, even though its own
// watch is live.
func TestHeldWithdrawalShowsInAWatch(t *testing.T) {
	w := &watched{watch.NewSession(), newRegion(), 1}
	w.r.Connected()
	w.begin(at(0))
	feed(t, w.r, ready, begin(1), synced(1))
	if _, done := w.told(at(0)); !done.GetComplete() {
		t.Fatalf("told %v, want complete", done)
	}
	for _, braked := range []bool{true, false} {
		st := runsIt
		st.Braked = braked
		w.UpdateStatus("web", st, func() bool { return false })
		w.UpdateStatus("web", st, func() bool { return false })
		msgs, _ := w.told(at(0))
		want := coverage.Live
		if braked {
			want = coverage.Braked
		}
		if len(msgs) != 1 || coverage.FromProto(msgs[0].GetStatus().GetCoverage()).State != want {
			t.Errorf("held %v: told %v, want %v once", braked, msgs, want)
		}
	}
}

// A region that is not waited for may send further events. They do not make the client wait
// longer for a silent region.
func TestOnlyTheRegionsThatAreWaitedForRenewThePatience(t *testing.T) {
	s := watch.NewSession()
	s.AddApp("web", at(0))
	for _, region := range []fleet.Region{"ams", "iad"} {
		s.UpdateStatus("web", marks(region, 1, coverage.Live), yes)
	}
	s.Handle("iad", []watch.Event{{App: "web", Kind: watch.Status, Part: coverage.Part{Region: "iad", State: coverage.Stale}}})
	for now := time.Duration(0); now <= 2*time.Second; now += time.Second {
		announced := len(s.Announce([]fleet.Region{"ams", "iad"}, 0, nil, at(now))) > 0
		if want := now == 2*time.Second; announced != want {
			t.Errorf("after %v: announced %v, want %v", now, announced, want)
		}
		s.Handle("iad", []watch.Event{{App: "web", Kind: watch.Status, Part: coverage.Part{Region: "iad", State: coverage.Stale}}})
	}
}

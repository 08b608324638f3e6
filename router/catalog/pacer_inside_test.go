package catalog

import (
	"crypto/tls"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// driven is a catalog in a bubble, whose stream is a channel.
type driven struct {
	*Client
	messages chan *routerv1.WatchResponse
	saves    chan struct{}
}

func drivenCatalog(t *testing.T, machines int) driven {
	c, err := New(Config{Routers: []string{"unused:1"}, TLS: &tls.Config{}, Dir: t.TempDir(), Fleet: "test"})
	if err != nil {
		t.Fatal(err)
	}
	d := driven{Client: c, messages: make(chan *routerv1.WatchResponse), saves: make(chan struct{}, 1000)}
	d.answered = true
	d.files.lastGood = &statefile.Writer{Write: func([]byte) bool {
		d.saves <- struct{}{}
		return true
	}}
	for i := range machines {
		d.core.Step(machineMessage(i), time.Now())
	}
	d.core.Step(&routerv1.WatchResponse{App: "web", Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{}}}, time.Now())
	d.install()
	d.setStale(time.Time{})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { d.drive(t.Context()) })
	watch := newPipe()
	watch.requests = make(chan []*routerv1.WatchRequest, 1000)
	watch.messages = d.messages
	d.do(t.Context(), func(driver *driver) { driver.connect("", watch, func(error) {}) })
	return d
}

func machineMessage(i int) *routerv1.WatchResponse {
	m := &regionv1.Machine{Worker: "w1", Id: fmt.Sprintf("m%07d", i), Addresses: []string{fmt.Sprintf("10.0.%d.%d", i>>8, i&255)}, Current: true, Routable: true}
	return &routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Machine{Machine: m}}
}

func TestOnlyCostlyInstallsArePaced(t *testing.T) {
	const changes = 100 // one each millisecond
	for machines, want := range map[int]float64{10: changes, 10_000: 21} {
		synctest.Test(t, func(t *testing.T) {
			d := drivenCatalog(t, machines)
			synctest.Wait()
			before := testutil.ToFloat64(d.metrics.installs)
			for i := range changes {
				d.messages <- machineMessage(machines + i)
				time.Sleep(time.Millisecond)
			}
			time.Sleep(maxPause)
			view, _ := d.Lookup("web")
			if got := testutil.ToFloat64(d.metrics.installs) - before; got != want || len(view.Endpoints) != machines+changes {
				t.Errorf("%d machines: %v installs, want %v; %d endpoints", machines, got, want, len(view.Endpoints))
			}
		})
	}
}

func TestALargeFileThatDoesNotChangeIsSavedLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := drivenCatalog(t, 40_000) // a file of 1 MB
		time.Sleep(5*saveEvery + time.Second)
		unchanged := len(d.saves)
		d.messages <- machineMessage(40_000)
		time.Sleep(saveEvery)
		if unchanged != 1 || len(d.saves) != 2 {
			t.Errorf("%d saves without a change, and %d after one", unchanged, len(d.saves)-unchanged)
		}
	})
}

func TestAFailureEndsAPauseButNotEveryOne(t *testing.T) {
	var p pacer
	now := time.Now()
	for i, ends := range []bool{true, false, true} {
		now = now.Add(maxPause / 2)
		p.spend(100*freeWork, now)
		p.hurry(now)
		if ended := p.over == nil; ended != ends {
			t.Errorf("failure %d: the pause has ended: %v", i, ended)
		}
	}
}

package regionwatch

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

// watchOf returns the watch of the region iad.
func watchOf(t *testing.T, cfg regionclient.Config) *regionWatch {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Denied = func(record.Node) bool { return false }
	regions := regionclient.NewPool(cfg)
	t.Cleanup(regions.Close)
	counters := func(labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "counter"}, labels)
	}
	return newRegionWatch(&Config{
		Regions: regions, Transit: new(transit.Meter), Now: cfg.Now, Logger: cfg.Logger,
		Hub: hub.New(hub.Config{
			Directory: directorycopy.New(directorycopy.Config{Fleet: "test", Now: cfg.Now}).ForHub(),
			Now:       cfg.Now, NewLock: func() hub.Locker { return new(sync.Mutex) },
		}),
		Metrics: Metrics{
			Interests: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "gauge"}, []string{"region"}),
			BadRows:   counters("region"), Streams: counters("region"),
		},
	}, "iad", regions.Client("iad"), watch.Saved{})
}

func subscribe(core *watch.Region, sub watch.Subscriber, now instant.Instant) {
	core.Join(sub, false)
	core.Add(sub, "web", now)
}

// A client's watch reads the cores of all its regions in turn. If a panic left one core
// locked, the other regions would be stopped too.
func TestPanicOverOneRegionKeepsNoLock(t *testing.T) {
	h := watchOf(t, regionclient.Config{
		Now: func() instant.Instant { return instant.Instant{UnixNano: 1, Mono: 1} },
	})
	const sub = 1
	h.feed.Update(func(core *watch.Region) { subscribe(core, sub, h.now()) })
	take := func() (err error) {
		defer h.client.RecoverPanic(&err)
		h.feed.Update(func(*watch.Region) { panic("a row that nobody thought of") })
		return nil
	}
	if err := take(); err == nil {
		t.Error("the panic is no error of its region")
	}
	h.feed.Read(func(core *watch.Region) {
		if events, _ := core.Drain(nil, sub, 10, h.now()); len(events) == 0 {
			t.Error("what was owed before is lost")
		}
	})
}

func TestAStreamOpensOnceAClientHasSubscribed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int64
		h := watchOf(t, regionclient.Config{
			Now:    func() instant.Instant { return instant.Instant{UnixNano: 1, Mono: 1} },
			Record: func(fleet.Region) appreport.Region { attempts.Add(1); return appreport.Region{} },
		})
		expect := func(when string, want bool) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := attempts.Swap(0) > 0; got != want {
				t.Errorf("%s: it tries a stream: %v", when, got)
			}
		}
		h.feed.Read(func(core *watch.Region) { subscribe(core, 1, h.now()) }) // as a client subscribes; it calls Update after its last app
		go func() { _ = h.run(t.Context()) }()
		expect("while the client subscribes", false)
		h.feed.Update(func(*watch.Region) {})
		expect("afterwards", true)
	})
}

// The watch sees no app when it is woken, and the same number of apps as before at the next update.
func TestAStreamOpensIfTheLastAppWasRemovedAndAddedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int64
		h := watchOf(t, regionclient.Config{
			Now:    func() instant.Instant { return instant.Instant{UnixNano: 1, Mono: 1} },
			Record: func(fleet.Region) appreport.Region { attempts.Add(1); return appreport.Region{} },
		})
		add := func(core *watch.Region) { subscribe(core, 1, h.now()) }
		h.feed.Update(add)
		h.feed.Read(func(core *watch.Region) { core.Remove(1, "web") })
		go func() { _ = h.run(t.Context()) }()
		synctest.Wait()
		if attempts.Load() > 0 {
			t.Fatal("it tries a stream without an app")
		}
		h.feed.Update(add)
		synctest.Wait()
		if attempts.Load() == 0 {
			t.Error("it tries no stream")
		}
	})
}

// A region may list its second gateway only after the watch has begun.
func TestAWatchLeavesAnUnreadyGatewayOnceThereIsAnother(t *testing.T) {
	rec := appreport.Region{Gateways: make([]appreport.Gateway, 1)}
	now := instant.Instant{UnixNano: int64(time.Hour), Mono: time.Hour}
	h := watchOf(t, regionclient.Config{
		Now: func() instant.Instant { return now }, Record: func(fleet.Region) appreport.Region { return rec },
	})
	begun := now
	now = now.Add(patience.GatewayUnready + time.Second)
	h.feed.Update(func(core *watch.Region) {
		core.Connected()
		stale := &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_STALE}
		if err := core.Handle(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: &regionv1.WatchStatus{Coverage: stale}}}, packed.None, now); err != nil {
			t.Fatal(err)
		}
	})
	if err := h.checkStream(begun, now); err != nil {
		t.Errorf("with one gateway: %v", err)
	}
	rec.Gateways = make([]appreport.Gateway, 2)
	if err := h.checkStream(begun, now); !errors.Is(err, errUnready) {
		t.Errorf("with another one: %v, want %v", err, errUnready)
	}
}

func TestAStreamWhoseStatusIsLateIsKeptWhileItDelivers(t *testing.T) {
	begun := instant.Instant{UnixNano: int64(time.Hour), Mono: time.Hour}
	for _, c := range []struct {
		status, message time.Duration // how long ago the last one came
		want            error
	}{
		{time.Minute, time.Second, nil},
		{time.Minute, coverage.MaxAge + time.Second, errSilent},
		{patience.GatewayBacklog + time.Second, time.Second, errSilent},
	} {
		now := begun.Add(c.status)
		h := watchOf(t, regionclient.Config{
			Now: func() instant.Instant { return now },
		})
		h.heardAt.Store(int64(now.Mono - c.message))
		if err := h.checkStream(begun, now); !errors.Is(err, c.want) {
			t.Errorf("no status for %v, no message for %v: %v, want %v", c.status, c.message, err, c.want)
		}
	}
}

// emptyCounter is a stream that counts the empty requests sent on it.
type emptyCounter struct {
	watchStream
	count int
}

func (c *emptyCounter) Send(req *regionv1.WatchRequest) error {
	if req.GetPart() == nil {
		c.count++
	}
	return nil
}

// TCP notices a dead gateway only while it has data to send.
func TestAQuietStreamSendsAnEmptyRequestEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := instant.Instant{UnixNano: 1, Mono: 1}
		h := watchOf(t, regionclient.Config{
			Now: func() instant.Instant { return now },
		})
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		var stream emptyCounter
		if err := h.send(ctx, &stream, func(error) {}, now, func() {}); stream.count != 3 {
			t.Errorf("%d empty requests in 3.5 s, until: %v", stream.count, err)
		}
	})
}

func TestAnOutageIsTwoLinesOfTheLog(t *testing.T) {
	var log strings.Builder
	now := instant.Instant{UnixNano: int64(time.Hour), Mono: time.Hour}
	h := watchOf(t, regionclient.Config{
		Logger: slog.New(slog.NewTextHandler(&log, nil)), Now: func() instant.Instant { return now },
	})
	h.feed.Update(func(core *watch.Region) {
		core.Connected()
		if err := core.Handle(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}}}}, packed.None, now); err != nil {
			t.Fatal(err)
		}
	})
	for range 280 {
		h.logLost(errSilent)
		if err := h.checkStream(now, now); err != nil { // reconnected for a short time
			t.Fatal(err)
		}
	}
	begun := instant.Instant{UnixNano: now.UnixNano - int64(recoveredAfter), Mono: now.Mono - recoveredAfter}
	if err := h.checkStream(begun, now); err != nil {
		t.Fatal(err)
	}
	h.logRecovered(time.Hour) // nothing failed since the last recovery
	if got := log.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, "level=WARN") || !strings.Contains(got, "lost=280") {
		t.Errorf("%s", got)
	}
}

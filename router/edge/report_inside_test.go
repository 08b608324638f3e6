package edge

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestOnlyNewsAreReportedAtOnce(t *testing.T) {
	report := func() catalog.Report {
		return catalog.Report{MapAge: time.Minute, Facts: &clusterv1.Facts{Disk: &clusterv1.Disk{}, Certificate: &clusterv1.Certificate{}}}
	}
	for _, tt := range []struct {
		what   string
		change func(*catalog.Report)
		news   bool
	}{
		{"clock", func(r *catalog.Report) { r.Facts.ClockUnixMs++ }, false},
		{"disk", func(r *catalog.Report) { r.Facts.Disk.FreeBytes, r.Facts.Disk.FsyncMs = new(uint64(1)), 3 }, false},
		{"older map", func(r *catalog.Report) { r.MapAge++ }, false},
		{"current map", func(r *catalog.Report) { r.MapAge = 0 }, true},
		{"not ready", func(r *catalog.Report) { r.NotReady = true }, true},
		{"alarm", func(r *catalog.Report) { r.Alarms = []catalog.Alarm{{Kind: "disk"}} }, true},
		{"renewal", func(r *catalog.Report) { r.Facts.Certificate.NotAfterUnixMs++ }, true},
	} {
		now := report()
		tt.change(&now)
		if got := hasNews(report(), now); got != tt.news {
			t.Errorf("%s: news is %v", tt.what, got)
		}
	}
}

func TestTheMapAgesWhileTheProxyRefusesOrHangs(t *testing.T) {
	for what, fault := range map[string]func() error{
		"refuses": func() error { return errors.New("reload failed") },
		"hangs":   func() error { time.Sleep(time.Minute + time.Millisecond); return nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			var lag proxyLag
			var healed atomic.Bool
			routertest.Run(t, func(ctx context.Context) error {
				return lag.run(ctx, func(context.Context) error {
					if healed.Load() {
						return nil
					}
					return fault()
				})
			})
			want := func(after, age time.Duration) {
				t.Helper()
				time.Sleep(after)
				synctest.Wait()
				if got := lag.age(); got != age {
					t.Errorf("the proxy %s: age %v, want %v", what, got, age)
				}
			}
			want(time.Second, 0)
			want(59*time.Second, time.Minute)
			healed.Store(true)
			want(time.Second, 0)
		})
	}
}

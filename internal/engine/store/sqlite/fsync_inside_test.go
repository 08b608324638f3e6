package sqlite

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestSlowFsyncIsMeasured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := prometheus.NewRegistry()
		db := openInside(t, Config{Metrics: reg})
		takes := 8 * time.Second
		db.file.Fsync = func() error { time.Sleep(takes); return nil }
		wantSlowest := func(when string, want time.Duration) {
			t.Helper()
			if got := db.SlowestSync(); got != want {
				t.Errorf("SlowestSync %s = %v, want %v", when, got, want)
			}
		}

		written := make(chan error)
		go func() { written <- db.putRow(t, smallRow("w1", 1)) }()
		time.Sleep(3 * time.Second)
		wantSlowest("during the fsync", 3*time.Second)
		if err := <-written; err != nil {
			t.Fatal(err)
		}
		wantSlowest("after the fsync", 8*time.Second)
		for _, name := range []string{"firebreak_store_fsync_seconds", "firebreak_store_write_seconds"} {
			if got := histogramSum(t, reg, name); got != 8 {
				t.Errorf("%s sums to %v, want 8", name, got)
			}
		}

		takes = time.Millisecond
		if err := db.putRow(t, smallRow("w1", 2)); err != nil {
			t.Fatal(err)
		}
		wantSlowest("after a fast fsync", time.Millisecond)
		time.Sleep(15 * time.Second)
		wantSlowest("while idle", 0)
	})
}

func histogramSum(t *testing.T, reg prometheus.Gatherer, name string) float64 {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetHistogram().GetSampleSum()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

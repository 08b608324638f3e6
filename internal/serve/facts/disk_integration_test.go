//go:build integration

package facts

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
)

func TestAFullDiskIsAnAlarmUntilThereIsRoom(t *testing.T) {
	small := diskfault.MountTmpfs(t, t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		reg := prometheus.NewRegistry()
		m := newMonitor(t, Config{Data: small.Dir, Metrics: reg})
		run(t, m)
		wantAfter(t, m, 0)
		free, err := small.Fill()
		if err != nil {
			t.Fatal(err)
		}
		wantAfter(t, m, testInterval, alarm.DiskUnwritable)
		wantAfter(t, m, time.Minute, alarm.DiskUnwritable)
		if got := m.Disk().GetWriteError(); got != "no space left on device" {
			t.Errorf("the error is %q", got)
		}
		const unwritable = "# HELP firebreak_disk_writable 0 if the last test write or the last database write failed, otherwise 1. The test writes 4 KiB with fsync to the data directory every 10 s, or every 2 s while the disk has a problem.\n# TYPE firebreak_disk_writable gauge\nfirebreak_disk_writable 0\n"
		if err := testutil.GatherAndCompare(reg, strings.NewReader(unwritable), "firebreak_disk_writable"); err != nil {
			t.Error(err)
		}
		if err := free(); err != nil {
			t.Fatal(err)
		}
		wantAfter(t, m, retryAfter)
	})
}

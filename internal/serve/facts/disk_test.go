package facts

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/lab/store/diskfault"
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

func TestAnFsyncIsSlowBeforeItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMonitor(t, Config{Data: t.TempDir()})
		var calls atomic.Int32
		m.disk.fsync = func(*os.File) error {
			if calls.Add(1) == 1 {
				time.Sleep(8 * time.Second)
			}
			return nil
		}
		run(t, m)
		wantAfter(t, m, time.Second)
		wantAfter(t, m, time.Second, alarm.DiskSlow)
		wantAfter(t, m, 6*time.Second, alarm.DiskSlow)
		wantAfter(t, m, retryAfter)
	})
}

type database struct {
	bytes uint64
	err   error
	sync  time.Duration
}

func (d database) FileBytes() uint64          { return d.bytes }
func (d database) WriteError() error          { return d.err }
func (d database) SlowestSync() time.Duration { return d.sync }

func TestEveryDatabaseCounts(t *testing.T) {
	for want, db := range map[alarm.Cause]database{
		alarm.DiskLow:        {bytes: 1 << 60},
		alarm.DiskUnwritable: {err: errors.New("disk I/O error")},
		alarm.DiskSlow:       {sync: alarm.MaxFsync},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMonitor(t, Config{Data: t.TempDir(), Databases: func() []Database { return []Database{database{}, db, database{}} }})
			run(t, m)
			wantAfter(t, m, 0, want)
		})
	}
}

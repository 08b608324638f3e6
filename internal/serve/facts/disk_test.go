package facts

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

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

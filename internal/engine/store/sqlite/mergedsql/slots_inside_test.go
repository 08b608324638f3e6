package mergedsql

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
)

func TestOnlyLargeStatementsWaitForRunawayOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := New(t.TempDir())
		run := func(sql string) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := e.Run(ctx, Statement{SQL: sql}, spool.InMemory())
			return err
		}
		finished := make(chan struct{})
		occupy := func(n int) {
			for range n {
				go func() { _ = e.large.do(t.Context(), func() error { <-finished; return nil }) }()
			}
			synctest.Wait()
		}
		const large = "SELECT length(randomblob(5e6))"
		occupy(largeSlots)
		if err := run(large); err == nil || !strings.Contains(err.Error(), "waited for 3 others") {
			t.Errorf("with all slots taken: %v", err)
		}
		occupy(maxWaiting - largeSlots)
		if err := run(large); err == nil || !strings.Contains(err.Error(), "in progress") {
			t.Errorf("with a full queue: %v", err)
		}
		small := run("SELECT 1")
		close(finished)
		synctest.Wait()
		if err := errors.Join(small, run(large)); err != nil {
			t.Error(err)
		}
	})
}

package recheck

import (
	"context"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestAPodEndsOnlyIfItsPortWasSeenOpenAndManyAreTriedSeldom(t *testing.T) {
	for _, openAtFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			tries := 0
			closed := waitPodClosed(ctx, make([]netip.AddrPort, 1), 5000, func(context.Context, netip.AddrPort) error {
				tries++
				if tries == 1 && openAtFirst {
					return nil
				}
				return syscall.ECONNREFUSED
			})
			if closed != openAtFirst || tries > 7 {
				t.Errorf("open at first: %v; closed: %v after %d tries", openAtFirst, closed, tries)
			}
		})
	}
}

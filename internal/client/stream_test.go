package client

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

func TestAStreamThatEndsAfterItsContextIsNotLost(t *testing.T) {
	for _, c := range []struct {
		early      time.Duration // how long before the deadline the server ends the stream
		once       bool
		lost, code int
	}{
		{early: -time.Millisecond}, {early: time.Second / 2, lost: 1},
		{early: -time.Millisecond, once: true, code: exit.Partial},
		{early: time.Second / 2, once: true, lost: 1, code: exit.Partial},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			lost := 0
			err := Stream{
				Follow: func(ctx context.Context) (bool, error) {
					if lost > 0 {
						<-ctx.Done()
					} else {
						time.Sleep(time.Second - c.early)
					}
					return true, io.ErrUnexpectedEOF
				},
				Retry: func(error) bool { return true }, Lost: func(error) { lost++ }, Once: c.once,
			}.Run(ctx)
			if lost != c.lost || exit.Code(err) != c.code {
				t.Errorf("%+v: lost %d times, %v", c, lost, err)
			}
		})
	}
}

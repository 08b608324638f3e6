package authority

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const lookEvery = 500 * time.Millisecond

// await returns once no process that has joined lags. what says what they are waiting for.
func (c change) await(ctx context.Context, what string, lags func(Process) bool) (all []Process, _ error) {
	var told []string
	for begun := time.Now(); ; {
		var err error
		if all, err = c.look(ctx); err == nil {
			late := names(all, func(p Process) bool { return p.Joined && lags(p) })
			if len(late) == 0 {
				return all, nil
			}
			if !slices.Equal(late, told) {
				c.Note("waiting for %s to %s", alarm.JoinNames(late), what)
			}
			told, err = late, lateError(all, what, lags)
		}
		if time.Since(begun) >= c.Wait {
			return nil, exit.With(exit.Partial,
				fmt.Errorf("the change is stored, but not complete after %v: run this command again to keep waiting\n%w", c.Wait,
					err))
		}
		if err := backoff.Wait(ctx, lookEvery); err != nil {
			return nil, err
		}
	}
}

// look returns the processes as they are now. It reads the members again, so that a process that is
// revoked meanwhile ends the waiting for it.
func (c change) look(ctx context.Context) ([]Process, error) {
	i, err := readIssuer(ctx, c.client, c.trusted)
	if err != nil {
		return nil, err
	}
	return readProcesses(ctx, c.client, i)
}

func lateError(all []Process, what string, lags func(Process) bool) error {
	var o objections
	o.add(all, silentText, func(p Process) bool { return p.Joined && lags(p) && !p.Answers })
	o.add(all, "%s did not "+what+": its log says why", func(p Process) bool { return p.Joined && lags(p) && p.Answers })
	return fmt.Errorf("%v", o)
}

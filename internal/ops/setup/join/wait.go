package join

import (
	"context"
	"errors"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

const (
	firstPause = 50 * time.Millisecond
	maxPause   = time.Second
	noteAfter  = 5 * time.Second  // a check that has failed for so long is reported
	doubtFor   = 15 * time.Second // then a doubt becomes a warning
)

// WaitConfig describes a process that has been started on this host.
type WaitConfig struct {
	Layout installation.Layout
	Role   config.Role
	File   config.File
	Note   func(text string) // gets what the wait is for, when that lasts; required

	RouterStarts bool // a router has only just been started, so its silence is worth a wait
}

func (w WaitConfig) files() identity.Files { return w.File.Shared().TLS.Files() }

// check looks at a process once. Its error says what is missing, and the remedy.
type check func(context.Context) (warnings []string, err error)

// doubt is the error of a check about something that a process can work without.
type doubt struct{ error }

// Wait returns once a process runs, has met its peers and caught up, and a router reaches it. A
// router that does not answer is only a warning. If ctx ends first, the error names what is missing.
// It does not wait for peers to expire, but returns [ErrPeersGone].
func Wait(ctx context.Context, w WaitConfig) (warnings []string, _ error) {
	checks := map[config.Role][]check{
		config.RoleRegion: {w.regionCaughtUp, w.reachedByRouter, w.reachesGlobals},
		config.RoleGlobal: {w.globalCaughtUp, w.reachedByRouter, w.reachesGlobals},
		config.RoleRouter: {w.routerFollows, w.reachedByRouter, w.reachesGlobals, w.reachesRegions},
		config.RoleEdge:   {w.edgeFollows, w.reachesGlobals, w.reachesHome},
	}
	for _, c := range checks[w.Role] {
		more, err := w.repeat(ctx, c)
		if warnings = append(warnings, more...); err != nil {
			return warnings, err
		}
	}
	return warnings, nil
}

// waitAlone waits only until a router follows a global node, which the operator's next command needs.
func waitAlone(ctx context.Context, w WaitConfig) error {
	if w.Role != config.RoleRouter {
		return nil
	}
	_, err := w.repeat(ctx, w.routerFollows)
	return err
}

// repeat runs a check until it passes or ctx ends.
func (w WaitConfig) repeat(ctx context.Context, c check) ([]string, error) {
	var last error
	begun, said := time.Now(), ""
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		warnings, err := c(ctx)
		if ctx.Err() == nil && err == nil {
			return warnings, nil
		}
		if ctx.Err() == nil { // a check that was cut short says nothing
			last = err
		}
		d, minor := errors.AsType[doubt](last)
		switch waited := time.Since(begun); {
		case errors.Is(d.error, errSeedsSilent) && waited > silentSeedsFor:
			return nil, d.error
		case minor && (waited > doubtFor || ctx.Err() != nil):
			if errors.Is(d.error, ErrPeersGone) {
				return nil, d.error
			}
			return []string{last.Error()}, nil
		case ctx.Err() != nil && last == nil:
			return nil, errors.New("timed out before all checks had run: raise --timeout to wait longer")
		case ctx.Err() != nil:
			return nil, last
		case waited > noteAfter && last.Error() != said:
			said = last.Error()
			w.Note("waiting: " + said)
		}
		_ = backoff.Wait(ctx, pause) // the next round notices the end
	}
}

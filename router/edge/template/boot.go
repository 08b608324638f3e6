package template

import (
	"context"
	"errors"
	"time"
)

// At a boot, the edge may run before the proxy, whose reload then fails or blocks.
const (
	proxyStartsWithin = 10 * time.Second
	reloadAgainAfter  = 500 * time.Millisecond
)

// reload has the proxy take the staged changes, and restores the old files if that fails. While the proxy
// may still be starting, it postpones the reload instead. That needs a check: otherwise the proxy might
// not start with the new files.
func (j *job) reload(ctx context.Context, changes []*change, now time.Time) error {
	began := time.Now()
	err := j.files.reload(ctx, changes)
	now = now.Add(time.Since(began))
	switch {
	case err == nil:
		j.startsUntil = time.Time{}
		return each(changes, (*change).finish)
	case now.Before(j.startsUntil) && j.files.checks():
		j.postponed = true
		j.nextReload = now.Add(reloadAgainAfter)
		j.home.nextReload = j.nextReload
		return nil
	}
	return errors.Join(err, j.files.restore(changes))
}

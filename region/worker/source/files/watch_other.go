//go:build !linux

package files

import (
	"context"
	"time"
)

// watch asks for a new list every second, because only Linux has inotify.
func watch(ctx context.Context, _ string, _ *saving, changed func()) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		changed()
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

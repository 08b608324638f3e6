package worker

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	maxLoggedNames = 1000            // in the life of a daemon
	compareAfter   = 2 * time.Second // so that hosts which publish at the same time see each other's rows
	maxCompared    = 1000            // rows of one app
	maxAttempts    = 3               // to compare one name; the other names wait meanwhile
)

// nameLog logs each name that Config.StrictNames would refuse, once. It also warns if another worker
// of the region has another name for the same app.
type nameLog struct {
	log    *slog.Logger
	mapped chan mappedName // to compare; it has room for all names that are logged

	seen map[string]bool // owned by the loop
}

// mappedName is an app's name in its source, which differs from the published one.
type mappedName struct {
	name   string
	worker string // this one
	at     time.Time
}

func newNameLog(log *slog.Logger) *nameLog {
	return &nameLog{log: log, mapped: make(chan mappedName, maxLoggedNames), seen: map[string]bool{}}
}

// add logs those names of a machine that are new.
func (n *nameLog) add(m *Machine, worker string) {
	app := AppName(m.App)
	if app != m.App && n.isNew("app "+m.App) {
		n.log.Info("app is published under another name", "name", shorten(m.App), "app", app)
		n.mapped <- mappedName{m.App, worker, time.Now()}
	}
	if err := checkServiceNames(m.Services); err != nil && n.isNew("services "+app) {
		n.log.Warn("proxies use only one of two services", "app", app, "machine", shorten(m.ID), "err", err)
	}
}

// isNew reports whether a key is seen for the first time, and within the limit.
func (n *nameLog) isNew(key string) bool {
	key = cut(key, maxResult)
	if n.seen[key] || len(n.seen) > maxLoggedNames {
		return false
	}
	n.seen[key] = true
	if len(n.seen) > maxLoggedNames {
		n.log.Warn("too many ambiguous names; no more are logged", "limit", maxLoggedNames)
		return false
	}
	return true
}

// run compares each mapped name with the other workers' names, until ctx ends. It logs only the first
// name that it gives up on, because a node that is down fails them all.
func (n *nameLog) run(ctx context.Context, node node) error {
	logged := false
	for {
		select {
		case m := <-n.mapped:
			if err := n.compareWithRetries(ctx, node, m); err != nil && ctx.Err() == nil && !logged {
				n.log.Warn("cannot compare an app's name with the other workers' names; further failures are not logged",
					"name", shorten(m.name), "err", err)
				logged = true
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// compareWithRetries returns the last error if all attempts fail.
func (n *nameLog) compareWithRetries(ctx context.Context, node node, m mappedName) (err error) {
	pause := time.Until(m.at.Add(compareAfter))
	for range maxAttempts {
		if err := backoff.Wait(ctx, pause); err != nil {
			return err
		}
		if err = n.compare(ctx, node, m); err == nil {
			break
		}
		pause = sourceRetry
	}
	return err
}

// compare warns of the first machine of another worker that has the same app under another name.
func (n *nameLog) compare(ctx context.Context, node node, m mappedName) error {
	app := AppName(m.name)
	rows, err := node.rowsOfApp(ctx, app, maxCompared)
	for _, row := range rows {
		other := cmp.Or(trait.Of(row.Metadata).Name, row.App)
		if row.App == app && row.Worker != m.worker && row.State != regionv1.MachineState_MACHINE_STATE_ENDED && other != m.name {
			n.log.Warn("two names map to one app, so their machines share its traffic; rename one unless that is intended",
				"app", app, "name", shorten(m.name), "other_name", shorten(other), "other_worker", shorten(row.Worker))
			return nil
		}
	}
	return err
}

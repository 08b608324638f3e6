package proof

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/lab"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// longStopped is how long after its end a machine counts as one that no proxy should choose, as
// in the report of firebreak dev.
const longStopped = 2 * time.Second

// churn replaces machines all the time, and remembers when their nodes acknowledged each start
// and end. Safe for concurrent use.
type churn struct {
	stage *stage
	apps  []string
	nodes []lab.Node
	ids   [][]string // by worker, owned by run; machine i is of app i % len(apps)

	mu      sync.Mutex
	made    int
	started map[string]map[string]time.Time // of running machines, by app and id
	ended   map[string]time.Time            // by id
}

// newChurn gives each app two machines on each worker.
func newChurn(ctx context.Context, s *stage, apps []string) (*churn, error) {
	c := &churn{stage: s, apps: apps, nodes: s.Plan().Of(lab.Region), started: map[string]map[string]time.Time{}, ended: map[string]time.Time{}}
	for _, app := range apps {
		c.started[app] = map[string]time.Time{}
	}
	for _, n := range c.nodes {
		var ids []string
		for _, app := range slices.Repeat(apps, 2) {
			id, err := c.start(ctx, n, app, "m-")
			if err != nil {
				return nil, err
			}
			ids = append(ids, id)
		}
		c.ids = append(c.ids, ids)
	}
	return c, nil
}

// start starts a machine. Its id is the prefix and a number.
func (c *churn) start(ctx context.Context, n lab.Node, app, prefix string) (id string, err error) {
	c.mu.Lock()
	c.made++
	id, address := fmt.Sprint(prefix, c.made), fmt.Sprintf("%s:%x:%x", addressPrefix, c.made>>16, c.made&0xffff)
	c.mu.Unlock()
	m := &regionv1.Machine{Id: id, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{address}}
	if _, err := c.stage.Daemon(n).Publish(ctx, &regionv1.PublishRequest{Machines: []*regionv1.Machine{m}}); err != nil {
		return "", fmt.Errorf("publish at %v: %w", n, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.started[app][id] = time.Now()
	return id, nil
}

func (c *churn) end(ctx context.Context, n lab.Node, app, id string) error {
	c.mu.Lock()
	delete(c.started[app], id) // a proxy may hear of the end before the node answers
	c.mu.Unlock()
	if _, err := c.stage.Daemon(n).Withdraw(ctx, &regionv1.WithdrawRequest{Ids: []string{id}}); err != nil {
		return fmt.Errorf("withdraw at %v: %w", n, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended[id] = time.Now()
	return nil
}

// run makes this many changes a second until stop is closed. Only one call may run at a time.
func (c *churn) run(ctx context.Context, perSecond float64, stop <-chan struct{}) error {
	var g errgroup.Group
	limit := lab.Rate(time.Now(), perSecond/2) // a replacement is two changes
	for w, n := range c.nodes {
		g.Go(func() error {
			ids := c.ids[w]
			for turn := w * len(c.apps) / len(c.nodes); limit.Wait(ctx) == nil; turn++ {
				select {
				case <-stop:
					return nil
				default:
				}
				i, app := turn%len(ids), c.apps[turn%len(c.apps)]
				next, err := c.start(ctx, n, app, "m-")
				if err = errors.Join(err, c.end(ctx, n, app, ids[i])); err != nil {
					return err
				}
				ids[i] = next
			}
			return nil
		})
	}
	return g.Wait()
}

// judge returns the age of the oldest change of an app that a catalog lacks, and the share of its
// endpoints that have stopped long ago.
func (c *churn) judge(from *catalog.Client, app string) (age time.Duration, stopped float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	view, _ := from.Lookup(app)
	has := map[string]bool{}
	for _, e := range view.Endpoints {
		has[e.Machine] = true
		if at, ok := c.ended[e.Machine]; ok {
			if age = max(age, now.Sub(at)); now.Sub(at) > longStopped {
				stopped += 1 / float64(len(view.Endpoints))
			}
		}
	}
	for id, at := range c.started[app] {
		if !has[id] {
			age = max(age, now.Sub(at))
		}
	}
	return age, stopped
}

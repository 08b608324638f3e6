package catalog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// ErrTooManyApps means that Get or Hold would watch more apps than their limit allows.
var ErrTooManyApps = errors.New("too many apps are watched")

// Watch adds an app to the catalog, until Unwatch. Apps in the last-good file can be looked
// up before that, with the machines they had. An invalid name is logged and left out.
func (c *Client) Watch(app string) {
	if err := fleet.App(app).Check(); err != nil {
		c.cfg.Logger.Error("cannot watch an app, so its machines stay unknown", "app", app, "err", err)
		return
	}
	c.wanted.watch(app)
}

// Unwatch removes an app from the catalog, unless Hold, Config.AllApps or Config.Routes keeps it.
func (c *Client) Unwatch(app string) { c.wanted.unwatch(app) }

// Wait watches an app and returns the first answer to which every region has contributed:
// it has sent its machines, or it did not answer in time. For apps that have such an
// answer, also from the last-good file, it returns at once. If ctx ends earlier, it returns
// what is known, and an error with the reason. With Config.AllApps or Routes, app may be AllApps.
//
// With Config.Home, it does not wait for other regions if the home can serve the app, or if no router
// answers. Apps that are watched from the start wait for them for one second.
func (c *Client) Wait(ctx context.Context, app string) (View, error) {
	if app != AllApps || !c.cfg.AllApps {
		if err := fleet.App(app).Check(); err != nil {
			return View{}, err
		}
		c.wanted.watch(app)
	}
	return c.await(ctx, app)
}

// Get is Wait for names that users choose, such as those in requests. It watches the app
// until nobody has asked for it for an hour, or for a minute if it has no machine. While no
// router answers, every app stays. At most 10,000 apps are watched this way; beyond that
// the error is ErrTooManyApps. Get also waits while the View says Coming; if ctx ends
// meanwhile, that is no error.
func (c *Client) Get(ctx context.Context, app string) (View, error) {
	c.wanted.noteDemand()
	return c.get(ctx, app)
}

func (c *Client) get(ctx context.Context, app string) (View, error) {
	if err := fleet.App(app).Check(); err != nil {
		return View{}, err
	}
	err := c.wanted.ask(app, time.Now(), c.hasMachines)
	if view, _ := c.Lookup(app); view.Whole && (err == nil || c.cfg.AllApps) {
		return c.awaitComing(ctx, app, view), nil
	} else if err != nil {
		return View{}, err
	}
	view, err := c.await(ctx, app)
	if err != nil {
		return view, err
	}
	return c.awaitComing(ctx, app, view), nil
}

// awaitComing returns the first view of an app that does not say Coming, or the last one when
// ctx ends.
func (c *Client) awaitComing(ctx context.Context, app string, view View) View {
	for view.Coming && ctx.Err() == nil {
		changed := c.Changed()
		if e := c.table.get(app); e != nil && e.rare != nil {
			select {
			case <-changed:
			case <-time.After(time.Until(e.rare.comingUntil)):
			case <-ctx.Done():
			}
		}
		view, _ = c.Lookup(app)
	}
	return view
}

// Hold watches an app until release is called, and from then on as Get does. Several
// callers may hold one app. The error is ErrTooManyApps if 50,000 apps are watched.
func (c *Client) Hold(app string) (release func(), err error) {
	if err := fleet.App(app).Check(); err != nil {
		return nil, err
	}
	c.wanted.noteDemand()
	return c.wanted.hold(app, time.Now(), c.hasMachines)
}

func (c *Client) await(ctx context.Context, app string) (View, error) {
	for {
		changed := c.Changed()
		view, _ := c.Lookup(app)
		if view.Whole {
			return view, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return view, fmt.Errorf("wait for the machines of app %q: %w", app, errors.Join(ctx.Err(), c.Err()))
		}
	}
}

// watches reports whether the router is asked for an app, or would send it by itself.
func (c *Client) watches(app string) bool {
	if c.narrowed {
		list, _ := c.Lookup(AllApps)
		return c.wanted.has(app) || c.table.get(app) != nil || !list.Whole && fleet.App(app).Check() == nil
	}
	return c.wanted.has(app) || c.cfg.AllApps && fleet.App(app).Check() == nil
}

func (c *Client) hasMachines(app string) bool {
	view, _ := c.Lookup(app)
	return len(view.Endpoints) > 0 || view.Idle > 0
}

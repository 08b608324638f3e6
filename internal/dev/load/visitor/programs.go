package visitor

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Programs are the edges of a fleet.
type Programs []*Program

var _ fault.Edges = Programs(nil)

// Names returns the names of all.
func (all Programs) Names() (names []string) {
	for _, p := range all {
		names = append(names, p.Name())
	}
	return names
}

// Lost returns the names of those that hang or have crashed.
func (all Programs) Lost() []string {
	return slices.DeleteFunc(slices.Clone(all), func(p *Program) bool { return !p.Lost() }).Names()
}

// Await waits until each one has an app, or is lost.
func (all Programs) Await(ctx context.Context, app fleet.App) error {
	for _, p := range all {
		if err := p.Await(ctx, string(app)); err != nil {
			return err
		}
	}
	return nil
}

// Restart restarts the one of this name.
func (all Programs) Restart(ctx context.Context, name string) error {
	i := slices.Index(all.Names(), name)
	if i < 0 {
		return fmt.Errorf("unknown edge %q", name)
	}
	return all[i].Restart(ctx)
}

// CheckCatalogs checks the catalogs of all. It returns one check for each region: that of the
// first edge there that fails, if any does.
func (all Programs) CheckCatalogs(l *devfleet.Look) (checks []devfleet.Check) {
	for _, p := range all {
		c := CheckCatalog(l, "edge "+string(p.Region())+" catalog", p, p.Region())
		if !c.OK {
			c.Detail = p.Name() + ": " + c.Detail
		}
		if i := slices.IndexFunc(checks, func(o devfleet.Check) bool { return o.Name == c.Name }); i < 0 {
			checks = append(checks, c)
		} else if checks[i].OK {
			checks[i] = c
		}
	}
	return checks
}

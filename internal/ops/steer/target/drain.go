package target

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/spelling"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
)

// ToDrain returns what each name of drain or undrain means: a machine, a worker, a region or an edge. A name
// that fits none of the others counts as a machine, which may not exist. A name that an edge shares with a
// worker or a region means that one, because one host can be both. With undo, an edge may have left the fleet.
//
// A worker without an address is the one of the node that the client asks by default.
func ToDrain(ctx context.Context, c *client.Client, names []string, undo bool) (all []Target, _ error) {
	var l list
	if slices.ContainsFunc(names, needsList) {
		var err error
		if l, err = fetchOrLocal(ctx, c); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		t, err := l.toDrain(ctx, c, name, undo)
		if err != nil {
			return nil, err
		}
		all = append(all, t)
	}
	return all, nil
}

// needsList reports whether only the fleet knows what a name means.
func needsList(name string) bool {
	t := parse(name)
	return t.Kind != Machine && t.Kind != Region && fleet.Worker(t.Name).Check() == nil
}

// fetchOrLocal is fetch, but asks the node of this host if no router answers.
func fetchOrLocal(ctx context.Context, c *client.Client) (list, error) {
	l, routerErr := fetch(ctx, c)
	if routerErr == nil || c.HasNode() || !client.NoAnswer(routerErr) {
		return l, routerErr
	}
	routerErr = fmt.Errorf("%w\nwithout a router, add --node with the address of the worker, or of a global node for a region", routerErr)
	err := c.AskNode(ctx, client.Region, client.Into(&l, ofRegionNode))
	if err != nil {
		return l, routerErr
	}
	l.role = client.Region
	return l, nil
}

func (l list) toDrain(ctx context.Context, c *client.Client, name string, undo bool) (Target, error) {
	switch t := parse(name); {
	case t.Kind == Region && c.Socket() != "":
		return Target{}, needsGlobal(t)
	case t.Kind == Machine || t.Kind == Region:
		return t, nil
	}
	found := slices.DeleteFunc(l.called(name), func(t Target) bool { return t.Kind != Worker && t.Kind != Region })
	if len(found) == 0 {
		found = slices.DeleteFunc(l.called(name), func(t Target) bool { return t.Kind != Edge })
	}
	machine := Target{Kind: Machine, Name: name}
	switch {
	case len(found) == 0 && undo && parse(name).Kind == Edge:
		return parse(name), nil
	case len(found) == 0 && l.role == client.Global:
		return Target{}, exit.With(exit.NotFound,
			fmt.Errorf("no region %q: for a machine, a worker or an edge, send the command to that worker or to a router", name))
	case len(found) == 0:
		machine.Hint = l.hint(name)
		return machine, nil
	case isBare(name) && l.role != client.Global && machineadmin.Exists(ctx, c, l.answering, name):
		found = append(found, machine)
	}
	if len(found) > 1 {
		var forms []string
		for _, t := range found {
			forms = append(forms, t.String())
		}
		return Target{}, ambiguous(name, forms)
	}
	return found[0], l.checkReach(found[0], c)
}

// maxSimilar limits the names that a hint suggests.
const maxSimilar = 3

// hint says what a name may mean that fits no worker and no region.
func (l list) hint(name string) string {
	if found := l.called(name); len(found) > 0 {
		return fmt.Sprintf("%v is a process without machines, so it cannot be drained", found[0])
	}
	var names []string
	for _, t := range l.targets {
		switch {
		case t.Kind == Router || t.Kind == Global:
		case isBare(name):
			names = append(names, t.Name)
		default:
			names = append(names, t.String())
		}
	}
	if near := spelling.Near(name, names, maxSimilar); len(near) > 0 {
		return "did you mean " + strings.Join(near, " or ") + "?"
	}
	return ""
}

// checkReach returns an error if the client cannot reach the process that drains a target.
func (l list) checkReach(t Target, c *client.Client) error {
	switch {
	case t.Kind == Region && l.role == client.Region && c.HasNode():
		return needsGlobal(t)
	case t.Kind != Worker || t == l.self || t.Address != "":
		return nil
	case l.role == client.Region:
		return exit.Usagef("%v is another worker than %v: run the command on its host, or send it to a router", t, l.self)
	}
	return exit.With(exit.Unanswered, fmt.Errorf("the router does not know the address of worker %v: run the command on that host, with --socket", t))
}

// needsGlobal returns the error for a region whose name was sent to a region node.
func needsGlobal(region Target) error {
	return exit.Usagef("%s is a region, which only a global node can change: "+
		"run the command where you ran 'firebreak init', or give --router, --cert, --key and --ca", region.Name)
}

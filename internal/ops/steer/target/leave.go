package target

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
)

// Leaving says what the names of leave mean.
type Leaving struct {
	// Target is a region, or a process that leaves without a revocation. If it is nil, the names are
	// for tokenadmin.Leave.
	Target *Target

	list    list
	listErr error
	bare    []string // the names without a kind or region
}

// ToLeave returns what the names of leave mean. With revoke, a process is a Target only if its name
// is bare and it has not joined with a token: the revocation of such a name could not be undone.
func ToLeave(ctx context.Context, c *client.Client, names []string, revoke bool) (out Leaving, _ error) {
	out.bare = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isBare(name) })
	mayBeWorker := func(name string) bool { // of a region that is called like the kind
		kind := parse(name).Kind
		return kind == Region || kind == Edge && !revoke
	}
	if len(out.bare) > 0 || slices.ContainsFunc(names, mayBeWorker) {
		out.list, out.listErr = fetch(ctx, c)
	}
	for _, name := range names {
		t, err := out.choose(ctx, c, name, revoke)
		switch {
		case err != nil:
			return out, err
		case t == nil:
		case len(names) > 1:
			return out, exit.Usagef("%v must leave with a command of its own: only hosts that are revoked can leave together", t)
		case t.Kind == Region && out.list.role == client.Region:
			return out, needsGlobal(*t)
		default:
			out.Target = t
		}
	}
	return out, nil
}

func isBare(name string) bool { return !strings.Contains(name, "/") }

// choose returns nil for a name that tokenadmin.Leave takes.
func (l Leaving) choose(ctx context.Context, c *client.Client, name string, revoke bool) (*Target, error) {
	t := parse(name)
	switch {
	case t.Kind == Region && !l.list.meansWorker(t.Name):
		return &t, nil
	case t.Kind == Region:
		t = Target{Kind: Worker, Region: string(Region), Name: t.Name}
	case isBare(name):
		return l.chooseBare(ctx, c, name, revoke)
	case t.Kind == Machine: // a region may have that name
		t = Target{Kind: Worker, Region: string(Machine), Name: t.Name}
	}
	if revoke {
		return nil, nil
	}
	if found := l.list.called(name); len(found) == 1 {
		return &found[0], nil
	}
	if t.Name == "" || t.Kind == Worker && fleet.Worker(t.Name).Check() != nil {
		return nil, exit.Usagef("NAME %q: want NAME, REGION/NAME or ROLE/NAME", name)
	}
	return &t, nil
}

// meansWorker reports whether region/NAME means a worker of a region that is called "region".
func (l list) meansWorker(name string) bool {
	return len(l.called("region/region/"+name)) > 0 || l.hasRegion(string(Region)) && !l.hasRegion(name)
}

func (l Leaving) chooseBare(ctx context.Context, c *client.Client, name string, revoke bool) (*Target, error) {
	found := l.list.called(name)
	if !revoke {
		found = slices.DeleteFunc(found, func(t Target) bool { return t.Kind == Region })
	}
	switch {
	case len(found) > 1:
		return nil, ambiguous(name, leaveForms(found, revoke))
	case len(found) == 0 && !revoke && c.HasNode():
		return &Target{Kind: Worker, Name: name}, nil // the node may know it only from its rows
	case len(found) == 0 && (!revoke || l.list.role == client.Region):
		return l.unlisted(name)
	case len(found) == 0:
		return nil, nil
	case revoke && found[0].Kind != Region && (found[0].joined || isMember(ctx, c, name)):
		return nil, nil
	}
	return &found[0], nil
}

// unlisted handles a bare name that is not listed, and that no issuer will be asked about.
func (l Leaving) unlisted(name string) (*Target, error) {
	if l.listErr != nil {
		return nil, l.listErr
	}
	if l.list.role == client.Router {
		return nil, l.list.unknown(name)
	}
	return nil, exit.With(exit.NotFound, fmt.Errorf("this node has no peer %q: check the name, or send the command to a router", name))
}

// leaveForms returns the arguments that do to each target what its bare name would have done.
func leaveForms(all []Target, revoke bool) (forms []string) {
	for _, t := range all {
		form := t.String()
		if revoke && t.Kind != Region && !t.joined {
			form = "'" + form + " --no-revoke'"
		}
		forms = append(forms, form)
	}
	return forms
}

// issuerWithin limits isMember. A process that has not joined leaves without a global node.
const issuerWithin = 3 * time.Second

// isMember reports whether an issuer answers and knows a name. A router may not know who has joined.
func isMember(ctx context.Context, c *client.Client, name string) bool {
	members, _ := tokenadmin.MembersNamed(ctx, c.WithTimeout(min(c.Timeout(), issuerWithin)), name)
	return len(members) > 0
}

// Explain completes an error of tokenadmin.Leave about a bare name. "Not found" is certain only if no
// list of names is missing.
func (l Leaving) Explain(err error) error {
	i := slices.IndexFunc(l.bare, func(name string) bool { return len(l.list.called(name)) == 0 })
	switch {
	case exit.Code(err) == exit.Usage && l.list.role == client.Region:
		return fmt.Errorf("%w\na region node can evict a dead peer, but revokes no certificate: for that, add --no-revoke", err)
	case i < 0 || exit.Code(err) != exit.NotFound:
		return err
	case l.listErr != nil:
		return l.listErr
	case l.list.role == client.Router:
		return l.list.unknown(l.bare[i])
	}
	return err
}

// unknown returns the error for a bare name that a router does not list.
func (l list) unknown(name string) error {
	if len(l.silent) > 0 {
		return exit.With(exit.Partial, fmt.Errorf("%q was not found, but may be a worker in %s, which did not answer: "+
			"check the name, or write REGION/NAME", name, alarm.JoinNames(l.silent)))
	}
	return exit.With(exit.NotFound, fmt.Errorf("the fleet has no process or region %q to remove: 'firebreak status' lists them", name))
}

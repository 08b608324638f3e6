package tokenadmin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// stopChecks is how often a replacement asks again whether a host still runs. A script stops the host and
// replaces it at once, and routers take some seconds to notice the stop.
const stopChecks = 10

// replacement is a check before a host is revoked in favour of another.
type replacement struct {
	Order
	old Member // the host that has the name

	hosts func(context.Context) (overview.HostList, error) // asks a router
	pause func(context.Context, time.Duration) error
}

// nameToReplace returns the bare name of Replace, which may be a full name with the order's region or role.
func (o Order) nameToReplace() (string, error) {
	name := o.Replace[strings.LastIndex(o.Replace, "/")+1:]
	full := alarm.MemberPath(string(o.Role), o.Region, name)
	if o.Replace != name && (o.Replace != full || name == "") {
		return "", exit.Usagef("--replace %s does not fit this token, which is for %sNAME: correct --replace, --region or --role",
			o.Replace, strings.TrimSuffix(full, name))
	}
	return name, nil
}

// checkReplace returns an error if the host that has an identity may still be needed.
func checkReplace(ctx context.Context, c *client.Client, o Order, id identity.ID) error {
	members, err := MembersNamed(ctx, c, id.Name)
	members = slices.DeleteFunc(members, func(m Member) bool { return m.ID != id || m.Revoked })
	if err != nil || len(members) == 0 {
		return err
	}
	r := replacement{Order: o, old: members[len(members)-1], pause: backoff.Wait}
	r.hosts = func(ctx context.Context) (list overview.HostList, _ error) {
		err := c.Around().AskRouter(ctx, client.View("hosts", &list))
		return list, err
	}
	return r.check(ctx)
}

func (r replacement) check(ctx context.Context) error {
	path := statussurvey.Path(r.old.ID)
	for attempt := 0; ; attempt++ {
		list, err := r.hosts(ctx)
		process := r.find(list)
		runs := slices.Contains([]string{"ready", "unready", alarm.Suspected}, process.State)
		switch {
		case err != nil && r.old.Unstarted:
			return nil
		case err != nil:
			return exit.With(exit.Failed, fmt.Errorf("cannot tell whether %s still runs, because no router lists the hosts: %w\n"+
				"Nothing was revoked. If that host is gone, add --force", path, err))
		case r.Role == config.RoleEdge && process.Region != "" && process.Region != r.Home:
			return r.otherHome(process, runs)
		case !runs:
			return nil
		case attempt == stopChecks:
			return fmt.Errorf("%s is running%s, so nothing was revoked. To add a host, leave out --replace, and join with another --name. "+
				"To replace this one, stop it first, or add --force, which locks it out at once", path, r.where(process))
		case attempt == 0 && r.Note != nil:
			r.Note("%s is running%s; waiting a few seconds, in case you have just stopped it", path, r.where(process))
		}
		if err := r.pause(ctx, retryEvery); err != nil {
			return err
		}
	}
}

// find returns the old host's process, or the zero value if the list lacks it.
func (r replacement) find(list overview.HostList) overview.HostRole {
	for _, h := range list.Hosts {
		for _, p := range h.Roles {
			if h.Name == r.old.ID.Name && p.Role == string(r.Role) && (r.Role != config.RoleRegion || p.Region == r.Region) {
				return p
			}
		}
	}
	return overview.HostRole{}
}

func (r replacement) where(p overview.HostRole) (text string) {
	if p.Address != "" {
		text = " at " + p.Address
	}
	if r.Role == config.RoleEdge && p.Region != "" {
		text += " with the home " + p.Region
	}
	return text
}

func (r replacement) otherHome(p overview.HostRole, runs bool) error {
	state := "was last seen"
	if runs {
		state = "is running"
	}
	return fmt.Errorf("%s %s%s, and this token is not for that home, so nothing was revoked. All regions share the names of edges. "+
		"To add an edge, leave out --replace, and join with another --name. To replace this one, stop it, and give --region %s. "+
		"To take its name anyway, add --force", statussurvey.Path(r.old.ID), state, r.where(p), p.Region)
}

// revokeReplaced revokes the hosts that have joined with an identity, and returns their number.
func revokeReplaced(
	ctx context.Context, conn *client.Conn, operator *identity.Source, id identity.ID, force bool,
) (int, error) {
	members, err := Members(ctx, conn, id.Name)
	if err != nil {
		return 0, err
	}
	var namesakes []identity.ID
	for _, m := range members {
		namesakes = append(namesakes, m.ID)
	}
	members = slices.DeleteFunc(members, func(m Member) bool { return m.ID != id })
	if len(members) == 0 && len(namesakes) > 0 {
		return 0, notFound("no host has joined as %s. To replace %s, correct --region or --role. To add a host, leave out --replace",
			statussurvey.Path(id), pathsOfName(id.Name, namesakes))
	}
	if len(members) == 0 {
		return 0, exit.With(exit.NotFound, fmt.Errorf("no host has joined as %s, so the name is free: leave out --replace. "+
			"If a manually issued certificate has that name, first run 'firebreak revoke %[1]s'", statussurvey.Path(id)))
	}
	holders := unrevoked(members)
	return len(holders), revoke(ctx, conn, operator, holders, &issuerpb.RevokeRequest{Force: force})
}

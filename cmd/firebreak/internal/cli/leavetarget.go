package cli

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/target"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/workeradmin"
)

// leave removes what the names mean.
func (e *env) leave(ctx context.Context, names []string, cfg tokenadmin.LeaveConfig, revoke bool) error {
	leaving, err := target.ToLeave(ctx, e.client, names, revoke)
	switch {
	case err != nil:
		return err
	case leaving.Target == nil:
		return leaving.Explain(leaveByName(ctx, e, names, cfg))
	case cfg.Wait > 0:
		return exit.Usagef("--wait applies only to a running worker that leave revokes: "+
			"drain %v, stop it, and then run this command without --wait", leaving.Target)
	}
	return e.remove(ctx, *leaving.Target, cfg)
}

// remove does what 'region remove', 'worker evict' or the forget of a role does.
func (e *env) remove(ctx context.Context, t target.Target, cfg tokenadmin.LeaveConfig) error {
	switch t.Kind {
	case target.Region:
		return e.changeRegion(ctx, t.Name, regionRemoval(&cfg.Force))
	case target.Worker:
		return e.printEvicted(workeradmin.Evict(ctx, e.client, alarm.NodePath(t.Region, t.Name), cfg.AllowShrink))
	case target.Global:
		evicted, err := workeradmin.EvictGlobal(ctx, e.client, t.Name)
		if exit.Code(err) != exit.NotFound || e.client.HasNode() {
			return e.printEvicted(evicted, err)
		}
		// The other global nodes have never met it, but a router may have.
	}
	return forget(ctx, e, string(t.Kind), t.Name)
}

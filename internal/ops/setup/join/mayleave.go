package join

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// check returns an error if the role may not leave.
func (l *leaver) check(ctx context.Context) error {
	if l.out.Copy {
		return nil
	}
	if err := l.checkRevocation(ctx); err != nil {
		return err
	}
	if l.Role == config.RoleRegion && !installation.HasLeft(l.file.Shared().Data) {
		if err := l.checkMachines(ctx); err != nil {
			return err
		}
	}
	if l.Role == config.RoleRegion && l.Wait == 0 { // else it must run while the machines move
		if err := l.checkWorkerStops(ctx); err != nil {
			return err
		}
	}
	if l.refused || l.Force {
		return nil
	}
	return l.unlessForced(notEvicted, l.reachEvictor(ctx))
}

// checkRevocation returns an error if the role cannot revoke itself, or is the last of its kind.
func (l *leaver) checkRevocation(ctx context.Context) error {
	if _, err := identity.Load(l.files); err != nil {
		if l.refused = true; l.Force || l.isOut() {
			return nil
		}
		return fmt.Errorf("%s cannot use its certificate: fix its files, "+
			"or use --force to leave without notifying the fleet\n%w", l.path(), err)
	}
	err := l.revoke(ctx, true)
	if l.refused = isDenied(err) && l.isOut(); l.refused {
		return nil
	}
	return l.unlessForced(notRevoked(err), err)
}

// isOut reports whether the role is known to have left, or its certificate to be expired or revoked. A
// refusal alone does not show that: a wrong clock or file of authorities also causes one.
func (l *leaver) isOut() bool {
	if l.revoked || installation.HasLeft(l.file.Shared().Data) {
		return true
	}
	chain, err := identity.ReadCerts(l.files.Cert)
	if err != nil {
		return false
	}
	h, err := identity.HolderOf(chain[0])
	return time.Now().After(chain[0].NotAfter) || err == nil && knownTo(l.file).isRevoked(h)
}

const notEvicted = "no peer or router answers, so this host cannot be evicted (removed from the fleet)"

// notRevoked says why the global nodes have not taken a revocation.
func notRevoked(err error) string {
	if isDenied(err) {
		return "no global node accepts this host (it may be revoked, or a clock may be wrong)"
	}
	return "no global node answers"
}

// reachEvictor returns an error that names the port if no process answers that could evict the role.
func (l *leaver) reachEvictor(ctx context.Context) error {
	what, addresses := l.evictors()
	errs := handshakes(ctx, l.files, addresses)
	if len(addresses) == 0 || slices.Contains(errs, nil) {
		return nil
	}
	return exit.With(exit.Unanswered, errors.New(strings.Join(unreached(what, addresses, errs), "\n")))
}

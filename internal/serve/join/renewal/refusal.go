package renewal

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

// explainEvery is the pause between two checks, and so between two lines in the log.
const explainEvery = time.Minute

// explainRefusals logs why a process cannot follow any global node, if the cause is its own certificate.
// A global node closes the connections of a revoked process, often before it has sent the revocation.
func (f *follower) explainRefusals(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.failed:
		}
		if f.isRefused(ctx) {
			f.cfg.Logger.Error("a global node refuses this process's certificate, so it was probably revoked: " +
				"the process gets no updates until you run 'firebreak join' here with a new token")
		}
		if backoff.Wait(ctx, explainEvery) != nil {
			return
		}
	}
}

// isRefused reports whether a global node refuses a certificate that has not expired. The renewer
// reports an expired one.
func (f *follower) isRefused(ctx context.Context) bool {
	self := f.cfg.Identity
	if time.Now().After(self.NotAfter()) {
		return false
	}
	for _, address := range f.book.issuers() {
		attempt, cancel := context.WithTimeout(ctx, firstWithin)
		refuses := rpc.Refuses(attempt, f.cfg.Network, address, self, identity.HasRole(self.ID().Fleet, identity.Global))
		cancel()
		if refuses {
			return true
		}
	}
	return false
}

package region

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// globalAnswersWithin limits the handshakes of tryGlobals, and so the wait of a status.
const globalAnswersWithin = 2 * time.Second

// tryGlobals connects to all global nodes at once, and says whether one has answered. Callers that
// come together share one attempt.
func (n *Node) tryGlobals() regionv1.GlobalContact {
	contact, _, _ := n.globalAttempt.Do("", func() (any, error) { return n.dialGlobals(), nil })
	return contact.(regionv1.GlobalContact)
}

func (n *Node) dialGlobals() regionv1.GlobalContact {
	addresses := n.cfg.LearnedGlobals.Or(n.cfg.Globals).Current()
	if len(addresses) == 0 {
		return regionv1.GlobalContact_GLOBAL_CONTACT_NO_ADDRESS
	}
	ctx, cancel := context.WithTimeout(context.Background(), globalAnswersWithin)
	defer cancel()
	isGlobal := identity.HasRole(n.cfg.Fleet, identity.Global)
	var answered, refused atomic.Bool
	var attempts sync.WaitGroup
	for _, address := range addresses {
		conn, err := rpc.DialVia(n.cfg.Network, address, n.cfg.Identity, isGlobal)
		if err != nil {
			continue
		}
		attempts.Go(func() {
			defer conn.Close()
			if connects(ctx, conn) {
				answered.Store(true)
				cancel()
			} else if rpc.Refuses(ctx, n.cfg.Network, address, n.cfg.Identity, isGlobal) {
				refused.Store(true)
			}
		})
	}
	attempts.Wait()
	switch {
	case answered.Load():
		return regionv1.GlobalContact_GLOBAL_CONTACT_ANSWERS
	case refused.Load():
		return regionv1.GlobalContact_GLOBAL_CONTACT_REFUSED
	}
	return regionv1.GlobalContact_GLOBAL_CONTACT_NO_ANSWER
}

// connects reports whether the first attempt to connect succeeds before ctx ends.
func connects(ctx context.Context, conn *grpc.ClientConn) bool {
	conn.Connect()
	for {
		state := conn.GetState()
		if state == connectivity.Ready {
			return true
		}
		if state == connectivity.TransientFailure || !conn.WaitForStateChange(ctx, state) {
			return false
		}
	}
}

package revocation

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

// peer is a global node or a neighbour. A connection to one never serves as a connection to the other.
type peer struct {
	address string
	global  bool
}

// connect returns an idle connection to p, or a new one. The caller must release it.
func (f *Follower) connect(p peer) (*grpc.ClientConn, error) {
	if conn, ok := f.idle[p]; ok {
		delete(f.idle, p)
		if conn.GetState() == connectivity.Ready {
			return conn, nil
		}
		_ = conn.Close() // it would connect again without resolving the name
	}
	roles := []identity.Role{identity.Router, identity.Node, identity.Gateway}
	if p.global {
		roles = []identity.Role{identity.Global}
	}
	return rpc.DialVia(f.cfg.Network, p.address, f.cfg.Identity, identity.HasRole(f.cfg.Identity.ID().Fleet, roles...))
}

// release keeps the connection if the call succeeded, or if p answered that it has no issuer.
func (f *Follower) release(p peer, conn *grpc.ClientConn, err error) {
	if err == nil || status.Code(err) == codes.FailedPrecondition {
		f.idle[p] = conn
		return
	}
	_ = conn.Close()
}

func (f *Follower) closeIdle() {
	for _, conn := range f.idle {
		_ = conn.Close()
	}
	clear(f.idle)
}

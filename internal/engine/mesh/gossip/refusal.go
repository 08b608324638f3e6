package gossip

import (
	"context"
	"errors"
	"log/slog"
	"time"

	quicgo "github.com/quic-go/quic-go"
	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// refusals logs connections that one of the two nodes refused, and detects that another
// process has this node's name. Safe for concurrent use.
type refusals struct {
	log      *slog.Logger
	problems *problemLog
	limit    *rate.Limiter // of log lines
	self     record.Node
	grace    time.Duration // a node that is refused as a duplicate so soon after its start is the second one
	taken    chan error    // of size 1: a *DuplicateNameError, which ends Run
	started  time.Time     // set by Run before any connection exists
}

// report logs why a handshake failed, except for normal reasons.
func (r *refusals) report(addr string, err error) {
	refused, ok := errors.AsType[*RefusedError](err)
	stranger, strange := errors.AsType[*identity.RefusedError](err)
	about := peerAt + addr
	if ok && refused.Remote {
		about = refusedBy + addr
	}
	switch {
	case !r.problems.isNews(about, err.Error()):
	case strange && r.limit.Allow():
		r.log.Warn("connection to peer refused", "peer", addr, "reason", stranger.Error(), "code", "certificate", "by_peer", false)
	case strange:
	case !ok:
		r.log.Info("no connection to peer", "peer", addr, "err", err)
	case refused.Code == closeExtra, refused.Code == closeSelf, refused.Code == closeBye, refused.Code == closeLeaving, refused.Code == closeRotate:
	case r.limit.Allow():
		r.log.Warn("connection to peer refused", "peer", refused.Address, "reason", refused.Reason, "code", codeName(refused.Code), "by_peer", refused.Remote)
	}
	if ok && refused.Remote && refused.Code == closeDuplicate {
		r.nameTaken(refused)
	}
}

// clear is called when a connection with addr was made: a later refusal is logged again.
func (r *refusals) clear(addr string) {
	for _, about := range []string{peerAt, refusedBy, certificateAt} {
		r.problems.isNews(about+addr, "")
	}
}

// nameTaken is called when a peer refuses this node because another process has its name. A
// node that started recently is the second one and stops. Otherwise it may be the first one,
// so it goes on and logs an error.
func (r *refusals) nameTaken(refused *RefusedError) {
	if time.Since(r.started) < r.grace {
		select {
		case r.taken <- &DuplicateNameError{Node: r.self, Reason: refused.Reason}:
		default:
		}
		return
	}
	if r.problems.isNews(ownName, refused.Reason) {
		r.log.Error("another process runs under this node's name", "node", r.self, "peer", refused.Address, "reason", refused.Reason)
	}
}

// watchHandshake logs connections whose dialer rejected this node's certificate during the
// TLS handshake. QUIC calls it for each incoming connection.
func (r *refusals) watchHandshake(ctx context.Context, c *quicgo.ClientInfo) (context.Context, error) {
	context.AfterFunc(ctx, func() {
		err, ok := errors.AsType[*quicgo.TransportError](context.Cause(ctx))
		if ok && err.Remote && err.ErrorCode >= 0x100 && err.ErrorCode < 0x200 && r.problems.isNews(certificateAt+c.RemoteAddr.String(), err.Error()) && r.limit.Allow() {
			r.log.Warn("a connecting peer rejected this node's certificate", "peer", c.RemoteAddr.String(), "err", err)
		}
	})
	return ctx, nil
}

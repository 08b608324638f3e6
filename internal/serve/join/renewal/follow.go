package renewal

import (
	"context"
	"encoding/base64"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	followAtMost   = time.Hour        // one global node; so one that is cut off from its peers holds nobody for long
	firstWithin    = 10 * time.Second // for the first message of a stream
	stableAfter    = 10 * time.Second
	messagesPerSec = 10 // a global node that sends more waits, and costs this process no more
	messageBurst   = 50
	MaxReturned    = 256 // revocations in one call of ReturnRevocations
)

var errNoGlobal = errors.New("no global node is known")

// follower follows one global node after the other.
type follower struct {
	// Set by Open, then constant.
	cfg      Config
	finder   *finder
	book     *book
	announce func(issuingKey string, grant *issuerv1.Grant)
	metrics  *metrics
	failed   chan struct{} // of size 1: no global node could be followed

	// Owned by run.
	last      string         // address of the global node that was followed last
	lost      bool           // the loss of all global nodes was logged
	complaint rate.Sometimes // about statements that cannot be accepted
}

func (f *follower) run(ctx context.Context) {
	f.complaint.Interval = time.Hour
	wait := backoff.New(backoff.Config{Base: 200 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	for {
		if err := f.followOne(ctx); err == nil {
			wait.Reset()
		} else if ctx.Err() == nil {
			f.lose(err)
		}
		if backoff.Wait(ctx, wait.Next()) != nil {
			return
		}
	}
}

func (f *follower) lose(why error) {
	if !f.lost {
		f.lost = true
		f.cfg.Logger.Warn("cannot reach any global node: using the saved addresses and revocations", "err", why)
	}
	wakeup.Send(f.failed)
}

// candidates returns the global nodes in the order to try. The one that was followed before comes last.
// Once all have failed, hints come first.
func (f *follower) candidates() []string {
	if f.cfg.Identity.ID().Role == identity.Global {
		return f.cfg.Globals
	}
	all := f.book.issuers()
	if slices.Contains(all, f.last) {
		all = append(network.Without(all, f.last), f.last)
	}
	if f.lost {
		all = network.Distinct(f.finder.takeHints(), all)
	}
	return all
}

// followOne tries the global nodes until one has served a stream for a while. Otherwise it returns
// the last error.
func (f *follower) followOne(ctx context.Context) error {
	err := errNoGlobal
	for _, address := range f.candidates() {
		begun := time.Now()
		var heard bool
		if heard, err = f.follow(ctx, address); heard && time.Since(begun) > stableAfter {
			f.last = address
			return nil
		}
	}
	return err
}

// follow runs one stream. heard reports whether it brought a message.
func (f *follower) follow(ctx context.Context, address string) (heard bool, err error) {
	conn, err := f.cfg.dial(address, identity.Global)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	end := time.AfterFunc(firstWithin, cancel)
	defer end.Stop()
	stream, err := issuerv1.NewIssuerServiceClient(conn).Follow(ctx, &issuerv1.FollowRequest{Addresses: f.cfg.Addresses})
	if err != nil {
		return false, err
	}
	defer f.metrics.following.Set(0)
	defer f.finder.current.set(nil)
	returned := false
	for pace := rate.NewLimiter(messagesPerSec, messageBurst); ; {
		message, err := stream.Recv()
		if err != nil {
			return heard, err
		}
		if !heard {
			heard, f.lost = true, false
			end.Reset(followAtMost/2 + rand.N(followAtMost/2))
			f.metrics.following.Set(1)
		}
		if message.GetRebuilding() && !returned {
			if err := f.returnRevocations(ctx, issuerv1.NewIssuerServiceClient(conn)); err != nil {
				return heard, err
			}
			returned = true
			message.LockedOut = f.book.learned.LockedOut // the message is older than the returned revocations
		}
		f.apply(ctx, message, address)
		if err := pace.Wait(ctx); err != nil {
			return heard, err
		}
	}
}

// apply takes from a message all that can be accepted. The authorities come first: the rest may
// depend on them.
func (f *follower) apply(ctx context.Context, m *issuerv1.FollowResponse, from string) {
	l := f.book.learned.withDirections(m.GetDirections(), from, f.book.configured())
	if m.GetTrust() != nil {
		var err error
		if l.TrustNumber, err = f.applyTrust(ctx, m.GetTrust(), l.TrustNumber); err != nil {
			f.ignore(err, from)
		}
	}
	l.LockedOut = m.GetLockedOut()
	self := f.cfg.Identity
	wasRevoked := self.IsRevoked()
	news, err := revocation.Verify(m.GetRevocations(), self, l.Revoked, f.book.revoked)
	if err != nil {
		f.ignore(err, from)
	}
	if len(news) > 0 {
		l.Revoked = revocation.Merge(l.Revoked, news)
	}
	f.book.set(l)
	if self.IsRevoked() && !wasRevoked {
		f.cfg.Logger.Error("this process was revoked: the fleet refuses it until it joins again with a token")
	}
	f.finder.current.set(l.Globals)
	f.announce(m.GetIssuer(), m.GetGrant())
}

// returnRevocations gives a rebuilt global node the saved revocations that operators have signed.
func (f *follower) returnRevocations(ctx context.Context, to issuerv1.IssuerServiceClient) error {
	var all []*issuerv1.Signed
	for _, e := range f.book.learned.Revoked {
		s := new(issuerv1.Signed)
		if data, _ := base64.StdEncoding.DecodeString(e.Proof); e.Proof != "" && proto.Unmarshal(data, s) == nil {
			all = append(all, s)
		}
	}
	pace := rate.NewLimiter(1, 1) // within the issuer's quota
	for some := range slices.Chunk(all, MaxReturned) {
		_ = pace.Wait(ctx) // the call reports the end of ctx
		if _, err := to.ReturnRevocations(ctx, &issuerv1.ReturnRevocationsRequest{Revocations: some}); err != nil {
			return err
		}
	}
	return nil
}

// applyTrust replaces the file of authorities if a list is newer than the one with the number
// current. It returns the number of the list in use afterwards.
func (f *follower) applyTrust(ctx context.Context, s *issuerv1.Signed, current uint64) (uint64, error) {
	source := f.cfg.Identity
	if t, err := signed.ReadTrust(s); err != nil || t.Number <= current {
		return current, err
	}
	t, err := signed.CheckTrust(s, source.Authorities())
	if err != nil {
		return current, err
	}
	chain, _ := source.Chain()
	if err := t.Certifies(chain); err != nil {
		return current, err
	}
	if err := identity.ReplaceFile(source.Files().CA, identity.EncodeCerts(t.Authorities...), 0o644); err != nil {
		return current, err
	}
	if _, err := source.Reload(ctx); err != nil {
		return current, err
	}
	f.cfg.Logger.Info("updated the list of trusted CAs", "authorities", len(t.Authorities))
	return t.Number, nil
}

func (f *follower) ignore(why error, from string) {
	f.metrics.ignored.Inc()
	f.complaint.Do(func() {
		f.cfg.Logger.Warn("ignored an invalid update from a global node (a certificate revocation or a list of trusted CAs)", "peer", from, "err", why)
	})
}

package issuer

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

// keepOwnValid replaces the certificate of this global node whenever it is not valid, until ctx ends.
// All other renewals go over a connection, which needs valid certificates at both ends. So after the
// global nodes were off for longer than their certificates last, this is how the first comes back.
func (s *Issuer) keepOwnValid(ctx context.Context) {
	for failed := false; backoff.Wait(ctx, beat.Until(time.Second)) == nil; {
		err := s.replaceInvalidOwn(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			s.cfg.Logger.Error("this node's certificate is expired or not yet valid, and could not be replaced", "err", err)
		}
		failed = err != nil
	}
}

func (s *Issuer) replaceInvalidOwn(ctx context.Context) error {
	self, now := s.cfg.Identity, time.Now() // by the clock of TLS handshakes
	own, _ := self.Chain()
	if !now.Before(own[0].NotBefore) && now.Before(own[0].NotAfter) {
		return nil
	}
	m, a := s.registry.member(self.Holder()), s.registry.currentAuthority()
	if m.Host == "" || m.revocation != nil || a.key == nil {
		return nil
	}
	if err := self.Verify([]*x509.Certificate{a.key.Certificate()}, now); err != nil {
		return err
	}
	key, err := identity.NewKey()
	if err != nil {
		return err
	}
	order := identity.Order{ID: self.ID(), Host: m.Host, Key: key.PublicKey(), Hosts: identity.HostsOf(own[0]), TTL: a.ttl}
	chain, err := a.key.Issue(order, now)
	if err != nil {
		return err
	}
	if err := self.Files().Switch(key, chain); err != nil {
		return err
	}
	s.cfg.Logger.Warn("replaced this node's certificate, which was expired or not yet valid", "not_after", chain[0].NotAfter)
	_, err = self.Reload(ctx)
	return err
}

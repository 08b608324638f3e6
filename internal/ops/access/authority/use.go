package authority

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// DefaultTTL is the life of a fleet's certificates until an operator sets another.
const DefaultTTL = 90 * 24 * time.Hour

// Use makes a new issuing key below the authority in cfg.Dir, and waits until the processes have
// certificates from it. ttl is their life; zero keeps the current one. In a fleet without a list of
// authorities, Use signs one: the caller's, and the one in cfg.Dir.
func Use(ctx context.Context, cl *client.Client, ttl time.Duration, cfg Config) (Result, error) {
	c, err := begin(ctx, cl, cfg)
	if err != nil {
		return Result{}, err
	}
	root := c.signer.Certificate()
	if root.MaxPathLenZero {
		return Result{}, fmt.Errorf("the CA in %s has a path length of 0, so it cannot sign an issuing key (intermediate CA). "+
			"Create a new one with 'firebreak tls init --fleet %s --dir NEW', append NEW/ca.pem to the ca.pem of every host, "+
			"and run 'firebreak authority use NEW'", c.Dir, c.signer.Fleet())
	}
	request, key, err := c.newKey(cmp.Or(ttl, c.issuer.ttl, DefaultTTL))
	if err != nil {
		return Result{}, err
	}
	fingerprint := identity.Fingerprint(root)
	if err := c.checkTrusted(ctx, fingerprint); err != nil {
		return Result{}, err
	}
	if err := c.trust(root); err != nil { // the global nodes are about to show certificates from it
		return Result{}, err
	}
	if err := c.issuer.store(ctx, cl, request); err != nil {
		return Result{}, err
	}
	lags := func(p Process) bool { return p.Joined && p.IssuingKey != key }
	all, err := c.await(ctx, "get a new certificate", func(p Process) bool {
		return lags(p) && !(c.Force && (!p.Answers || !p.trusts(fingerprint)))
	})
	return resultOf(fingerprint, all, lags), err
}

// newKey returns the request that stores a new issuing key, and the key's fingerprint.
func (c change) newKey(ttl time.Duration) (_ *issuerpb.SetAuthorityRequest, fingerprint string, err error) {
	request, root := &issuerpb.SetAuthorityRequest{TtlMs: ttl.Milliseconds()}, c.signer.Certificate()
	if c.issuer.trust.Number == 0 {
		others := slices.DeleteFunc(slices.Clone(c.caller.Authorities()), root.Equal)
		if request.Trust, err = c.issuer.sign(append(others, root), c.signer); err != nil {
			return nil, "", err
		}
	} else if !c.issuer.lists(root) {
		return nil, "", fmt.Errorf("the fleet does not trust the CA in %s yet. With the current CA's directory "+
			"in place of OLD, first run: %s",
			c.Dir, fleet.Command("authority", "add", c.Dir, "--dir", "OLD"))
	} else if list := c.issuer.trust.Authorities; len(list) > 1 { // a joining host can check only this CA's signature
		if request.Trust, err = c.issuer.sign(list, c.signer); err != nil {
			return nil, "", err
		}
	}
	key, err := c.signer.NewIssuer(time.Now())
	if err != nil {
		return nil, "", err
	}
	request.Issuer, err = key.Encode()
	return request, identity.Fingerprint(key.Certificate()), err
}

// checkTrusted returns an error while a process would refuse certificates from an authority, or might.
func (c change) checkTrusted(ctx context.Context, fingerprint string) error {
	if c.Force {
		return nil
	}
	all, err := readProcesses(ctx, c.client, c.issuer)
	if err != nil {
		return err
	}
	follows := func(p Process) bool { return p.Joined && c.issuer.trust.Number > 0 }
	lacks := func(p Process) bool { return p.Answers && p.isKnown() && !p.trusts(fingerprint) }
	var o objections
	o.add(all, silentText, func(p Process) bool { return !p.Answers })
	o.add(all, "this CA is not trusted yet by %s: run 'firebreak authority add', which waits until every process trusts it",
		func(p Process) bool { return lacks(p) && follows(p) })
	o.add(all, "this CA is not trusted by %s: append this CA's ca.pem to the ca.pem on each of those hosts; no restart is needed",
		func(p Process) bool { return lacks(p) && !follows(p) })
	if len(o) > 0 {
		return fmt.Errorf("certificates from a new issuing key (intermediate CA) could disconnect processes (--force creates the key anyway):\n%v", o)
	}
	return nil
}

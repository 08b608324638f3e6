package authority

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
)

// Remove ends the trust of the fleet and the caller in an authority. old is its path or its fingerprint.
func Remove(ctx context.Context, cl *client.Client, old string, cfg Config) (Result, error) {
	fingerprint, named := old, []*x509.Certificate(nil)
	if a, err := readAuthority(old); err == nil {
		fingerprint, named = identity.Fingerprint(a), append(named, a)
	} else if len(old) != 2*identity.FingerprintBytes || strings.Trim(old, "0123456789abcdef") != "" {
		return Result{}, err
	}
	c, err := begin(ctx, cl, cfg, named...)
	if err != nil {
		return Result{}, err
	}
	isOld := func(a *x509.Certificate) bool { return identity.Fingerprint(a) == fingerprint }
	if isOld(c.signer.Certificate()) {
		return Result{}, exit.Usagef("a CA cannot remove itself: set --dir to the directory of the CA that stays")
	}
	if err := c.checkSignerIsListed(); err != nil {
		return Result{}, err
	}
	if i := slices.IndexFunc(c.issuer.trust.Authorities, isOld); i < 0 {
		c.Note("CA %s is not in the fleet's list of trusted CAs", fingerprint)
	} else if err := c.checkUnused(ctx, c.issuer.trust.Authorities[i]); err != nil {
		return Result{}, err
	} else if err := c.keepRevocations(ctx); err != nil {
		return Result{}, err
	} else if err := c.storeList(ctx, slices.Delete(slices.Clone(c.issuer.trust.Authorities), i, i+1)); err != nil {
		return Result{}, err
	}
	lags := func(p Process) bool { return !p.isKnown() || p.trusts(fingerprint) }
	all, err := c.await(ctx, "stop trusting the old CA", func(p Process) bool {
		return lags(p) && !(c.Force && (!p.Answers || p.Authority == fingerprint))
	})
	if err == nil && c.caller.Facts("").GetAuthority() != fingerprint {
		err = c.distrust(fingerprint)
	}
	return resultOf(fingerprint, all, lags), err
}

// keepRevocations makes the caller the signer of all revocations, so that they outlast the old authority.
func (c change) keepRevocations(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, max(c.client.Timeout(), c.Wait))
	defer cancel()
	return c.client.AskIssuerAmong(ctx, c.issuer.nodes, func(ctx context.Context, conn *client.Conn) error {
		return tokenadmin.RevokeAgain(ctx, conn, c.caller, c.issuer.members)
	})
}

// checkUnused returns an error while the issuer, the caller or a process depends on an authority.
func (c change) checkUnused(ctx context.Context, old *x509.Certificate) error {
	fingerprint := identity.Fingerprint(old)
	switch {
	case c.issuer.issuesFrom(old):
		return fmt.Errorf("the fleet still issues certificates from this CA: first run: %s",
			fleet.Command("authority", "use", c.Dir))
	case c.caller.Facts("").GetAuthority() == fingerprint:
		return fmt.Errorf("your own certificate is from this CA, and would be refused: first run: %s",
			fleet.Command("tls", "renew", c.caller.Files().Cert, "--dir", c.Dir))
	case c.Force:
		return nil
	}
	all, err := readProcesses(ctx, c.client, c.issuer)
	if err != nil {
		return err
	}
	return checkNobodyUses(all, fingerprint, c.Renewed)
}

// checkNobodyUses returns an error if a process may have a certificate from an authority. The
// operator's word that it was renewed counts only for a process that reports no CA.
func checkNobodyUses(all []Process, fingerprint string, renewed []string) error {
	all = slices.DeleteFunc(slices.Clone(all), func(p Process) bool { return !p.isKnown() && slices.Contains(renewed, p.Name) })
	var o objections
	o.add(all, silentText, func(p Process) bool { return !p.Answers && (!p.isKnown() || p.Authority == fingerprint) })
	o.add(all, "a certificate from this CA is still in use at %s: wait until it is renewed",
		func(p Process) bool { return p.Answers && p.Joined && p.Authority == fingerprint })
	o.add(all, "a manually issued certificate from this CA is in use at %s: run 'firebreak join' there, or "+
		"'firebreak tls renew' with the new CA",
		func(p Process) bool { return p.Answers && !p.Joined && p.Authority == fingerprint })
	o.add(all, "the CA of %s is unknown (Go proxies do not report their CA): "+
		"renew its certificate, and name it with --renewed",
		func(p Process) bool { return p.Answers && !p.isKnown() })
	if len(o) > 0 {
		return fmt.Errorf("removing the CA could disconnect processes (--force removes it anyway):\n%v", o)
	}
	return nil
}

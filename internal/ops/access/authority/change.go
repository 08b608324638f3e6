package authority

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/certexpiry"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Config configures Add, Use and Remove.
type Config struct {
	Dir   string        // directory or key file of the authority that signs; required
	Force bool          // go on although processes may be cut off; Add ignores it
	Wait  time.Duration // for the processes to follow; zero looks once

	// Renewed names processes that report no CA, and whose certificates the operator has renewed. Only Remove reads it.
	Renewed []string

	Note func(format string, args ...any) // reports progress; required
}

// Result is the answer of Add, Use and Remove.
type Result struct {
	Authority string   `json:"authority"` // its fingerprint
	Followed  int      `json:"followed"`  // processes that have joined, and have followed the change
	Behind    []string `json:"behind"`    // the others that are known not to have followed
	Unchecked []string `json:"unchecked"` // processes that tell nothing about their authorities
}

func resultOf(fingerprint string, all []Process, lags func(Process) bool) Result {
	return Result{
		Authority: fingerprint,
		Followed:  len(names(all, func(p Process) bool { return p.Joined && p.isKnown() && !lags(p) })),
		Behind:    names(all, func(p Process) bool { return p.isKnown() && lags(p) }),
		Unchecked: names(all, func(p Process) bool { return !p.isKnown() }),
	}
}

// change is one call of Add, Use or Remove.
type change struct {
	Config
	client  *client.Client
	caller  *identity.Source
	signer  *identity.Authority
	trusted []*x509.Certificate // may have signed the current list
	issuer  issuer              // before the change
}

// begin loads the authority that signs, and reads the issuer. also are further authorities that the
// operator has named.
func begin(ctx context.Context, cl *client.Client, cfg Config, also ...*x509.Certificate) (c change, err error) {
	c = change{Config: cfg, client: cl}
	if c.caller, err = cl.Operator(); err != nil {
		return c, err
	}
	if c.signer, err = identity.LoadAuthority(cfg.Dir); err != nil {
		return c, exit.With(exit.Usage, err)
	}
	if err := identity.CheckAuthority(c.signer.Certificate(), time.Now()); err != nil {
		return c, exit.Usagef("%s: %w", cfg.Dir, err)
	}
	if got, want := c.signer.Fleet(), c.caller.ID().Fleet; got != want {
		return c, exit.Usagef("the CA in %s belongs to fleet %q, but your certificate belongs to fleet %q", cfg.Dir, got, want)
	}
	c.trusted = slices.Concat(c.caller.Authorities(), also, []*x509.Certificate{c.signer.Certificate()})
	c.issuer, err = readIssuer(ctx, cl, c.trusted)
	return c, err
}

// checkSignerIsListed returns an error unless the fleet accepts a list from the signer.
func (c change) checkSignerIsListed() error {
	switch {
	case c.issuer.trust.Number == 0:
		return errors.New("the fleet has no issuing key (intermediate CA), so it does not distribute a list of trusted CAs: " +
			"change the ca.pem of each host by hand. 'firebreak authority use' creates an issuing key")
	case !c.issuer.lists(c.signer.Certificate()):
		return fmt.Errorf("the fleet does not trust the CA in %s: set --dir to a CA that 'firebreak authority status' "+
			"lists", c.Dir)
	}
	return nil
}

// storeList signs and stores a list of authorities.
func (c change) storeList(ctx context.Context, authorities []*x509.Certificate) error {
	list, err := c.issuer.sign(authorities, c.signer)
	if err != nil {
		return err
	}
	return c.issuer.store(ctx, c.client, &issuerpb.SetAuthorityRequest{Trust: list})
}

// Add makes the fleet and the caller trust the authority at a path too.
func Add(ctx context.Context, cl *client.Client, path string, cfg Config) (Result, error) {
	added, err := readAuthority(path)
	if err != nil {
		return Result{}, err
	}
	c, err := begin(ctx, cl, cfg)
	if err != nil {
		return Result{}, err
	}
	if err := cmp.Or(c.checkSignerIsListed(), checkAdded(added, path, c.signer.Fleet())); err != nil {
		return Result{}, err
	}
	if err := c.trust(added); err != nil {
		return Result{}, err
	}
	if !c.issuer.lists(added) {
		if err := c.storeList(ctx, append(c.issuer.trust.Authorities, added)); err != nil {
			return Result{}, err
		}
	}
	fingerprint := identity.Fingerprint(added)
	lags := func(p Process) bool { return !p.trusts(fingerprint) }
	all, err := c.await(ctx, "trust the new CA", lags)
	return resultOf(fingerprint, all, lags), err
}

func checkAdded(a *x509.Certificate, path, fleetName string) error {
	of, isOurs := strings.CutPrefix(a.Subject.CommonName, certexpiry.AuthorityPrefix)
	switch {
	case isOurs && of != fleetName:
		return exit.Usagef("the CA in %s belongs to fleet %q: create one with 'firebreak tls init --fleet %s --dir DIR'",
			path, of, fleetName)
	case time.Now().After(a.NotAfter):
		return exit.Usagef("the CA in %s has expired", path)
	}
	return nil
}

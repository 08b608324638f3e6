package renewal

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	lookEvery   = 10 * time.Second // at the wall clock, which timers do not follow
	renewWithin = 5 * time.Second  // for one global node to answer
	spread      = 3 * time.Second  // of the renewals after a new issuing key; also the least pause between two
	maxRetry    = time.Minute      // between two attempts
)

// Due returns when a certificate is renewed: after a third of its life, and up to a fifteenth more.
// Its random serial number decides, so hosts that joined together drift apart.
func Due(c *x509.Certificate) time.Time {
	life := c.NotAfter.Sub(c.NotBefore)
	share := float64(c.SerialNumber.Uint64()%1000) / 1000
	return c.NotBefore.Add(life/3 + time.Duration(share*float64(life/15)))
}

// renewer renews the certificate when it is due, when the issuing key was replaced, when it lacks an
// address of the process, and when its DNS names differ from the granted ones.
type renewer struct {
	// Set by newRenewer, then constant.
	cfg     Config
	book    *book
	metrics *metrics
	wake    chan struct{} // of size 1

	issuingKey atomic.Value                   // string: fingerprint of the one that the issuer uses; empty if unknown
	grant      atomic.Pointer[issuerv1.Grant] // nil if there is none
}

func newRenewer(cfg Config, b *book, m *metrics) *renewer {
	r := &renewer{cfg: cfg, book: b, metrics: m, wake: make(chan struct{}, 1)}
	r.issuingKey.Store("")
	r.report("")
	return r
}

// announce tells the renewer which issuing key the issuer uses, and which DNS names it grants.
func (r *renewer) announce(issuingKey string, grant *issuerv1.Grant) {
	r.grant.Store(grant)
	if r.issuingKey.Swap(issuingKey) != issuingKey || r.differsFromGrant() {
		wakeup.Send(r.wake)
	}
}

func (r *renewer) run(ctx context.Context) {
	for r.waitUntilWanted(ctx) == nil {
		r.renewUntilDone(ctx)
		if backoff.Wait(ctx, spread) != nil {
			return
		}
	}
}

// waitUntilWanted returns nil once the certificate should be renewed.
func (r *renewer) waitUntilWanted(ctx context.Context) error {
	for !r.isWanted() {
		goBackIfEarly(ctx, r.cfg.Identity, r.cfg.Logger)
		r.report("")
		pause := beat.Until(lookEvery)
		if HasJoined(r.cfg.Identity) {
			pause = min(pause, time.Until(Due(r.leaf())))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.cfg.Identity.Changed():
		case <-time.After(pause):
		case <-r.wake:
			if r.isWanted() {
				return backoff.Wait(ctx, rand.N(spread)) // all processes hear of a new issuing key at once
			}
		}
	}
	return ctx.Err()
}

func (r *renewer) leaf() *x509.Certificate {
	chain, _ := r.cfg.Identity.Chain()
	return chain[0]
}

// isWanted reports whether the certificate should be renewed now. One that an operator has put in
// its place is left alone.
func (r *renewer) isWanted() bool {
	source, key := r.cfg.Identity, r.issuingKey.Load()
	return HasJoined(source) && (!time.Now().Before(Due(r.leaf())) ||
		key != "" && key != source.Facts("").GetIssuingKey() ||
		r.differsFromGrant() || r.lacksAddress())
}

func (r *renewer) differsFromGrant() bool {
	grant := r.grant.Load()
	return grant != nil && !slices.Equal(grant.GetDnsNames(), r.leaf().DNSNames)
}

// lacksAddress reports whether a renewal may add the process's address. A DNS name needs a grant.
func (r *renewer) lacksAddress() bool {
	host := r.cfg.Identity.LacksHost(r.cfg.Addresses.GetGrpc())
	return host != "" && !identity.IsDNSName(host)
}

// renewUntilDone tries until no renewal is wanted. It waits longer each time, up to a thirtieth of the
// certificate's life.
func (r *renewer) renewUntilDone(ctx context.Context) {
	life := r.leaf().NotAfter.Sub(r.leaf().NotBefore)
	wait := backoff.New(backoff.Config{Base: time.Second, Max: max(time.Second, min(maxRetry, life/30))}, rand.Uint64())
	for failed := false; r.isWanted(); failed = true {
		goBackIfEarly(ctx, r.cfg.Identity, r.cfg.Logger)
		err := r.renew(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			r.metrics.renewals.WithLabelValues("ok").Inc()
			r.cfg.Logger.Info("certificate renewed", "not_after", r.cfg.Identity.NotAfter())
			if name := r.cfg.Identity.UngrantedName(r.cfg.Addresses.GetGrpc()); name != "" {
				r.cfg.Logger.Warn("the certificate lacks the advertised name", "remedy", identity.GrantAdvice(r.cfg.Identity.ID(), name))
			}
		default:
			r.metrics.renewals.WithLabelValues("failed").Inc()
			if !failed {
				r.cfg.Logger.Warn("certificate renewal failed: trying again",
					"not_after", r.cfg.Identity.NotAfter(), "err", err)
			}
		}
		r.report(textOf(err))
		if err == nil && !r.isWanted() || backoff.Wait(ctx, wait.Next()) != nil {
			return
		}
	}
}

// maxFailure limits the text of a failure in the facts of the process, in bytes.
const maxFailure = 400

func textOf(err error) string {
	if err == nil {
		return ""
	}
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	return text[:min(len(text), maxFailure)]
}

func (r *renewer) report(failure string) {
	var due time.Time
	if HasJoined(r.cfg.Identity) {
		due = Due(r.leaf())
		r.metrics.due.Set(float64(due.Unix()))
	}
	r.cfg.Identity.SetRenewal(due, failure)
}

// renew asks one global node after the other, and installs the first good certificate.
func (r *renewer) renew(ctx context.Context) error {
	key, err := identity.NewKey()
	if err != nil {
		return err
	}
	var errs []error
	for _, address := range r.book.issuers() {
		chain, err := r.ask(ctx, address, key)
		if err == nil {
			err = checkRenewed(r.cfg.Identity, chain, key, time.Now())
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("global node %s: %w", address, err))
			continue
		}
		return replace(ctx, r.cfg.Identity, key, chain)
	}
	if len(errs) == 0 {
		return errNoGlobal
	}
	return errors.Join(errs...)
}

func (r *renewer) ask(ctx context.Context, address string, key *identity.Key) ([]*x509.Certificate, error) {
	conn, err := r.cfg.dial(address, identity.Global)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, renewWithin)
	defer cancel()
	request := &issuerv1.RenewRequest{PublicKey: key.Public, Addresses: r.cfg.Addresses, Home: r.cfg.Home}
	response, err := issuerv1.NewIssuerServiceClient(conn).Renew(ctx, request)
	if err != nil {
		return nil, plainError(err)
	}
	return identity.ParseCerts("the renewal response", string(response.GetCertificate()))
}

// plainError returns the message of a gRPC error, without the details of a failed connection.
func plainError(err error) error {
	message := status.Convert(err).Message()
	if _, cause, ok := strings.Cut(message, "transport: "); ok {
		message = strings.TrimSuffix(cause, `"`)
	}
	return errors.New(message)
}

// checkRenewed returns an error unless a chain is for the same holder and for key, and is better than
// the one in use.
func checkRenewed(source *identity.Source, chain []*x509.Certificate, key *identity.Key, now time.Time) error {
	old, _ := source.Chain()
	leaf := chain[0]
	id, err := identity.FromCertificate(leaf)
	holder, _ := identity.HolderOf(leaf) // it fails only with FromCertificate
	switch {
	case err != nil:
		return err
	case id != source.ID() || holder != source.Holder() || !key.Matches(leaf) || len(chain) != 2:
		return errors.New("the new certificate is not the one that was requested")
	case now.Before(leaf.NotBefore) || !now.Before(Due(leaf)):
		return fmt.Errorf("the new certificate is valid from %v, but this host's clock shows %v: the clock here or on the global node is wrong",
			leaf.NotBefore.UTC(), now.UTC().Truncate(time.Second))
	}
	if err := source.Verify(chain, now); err != nil {
		return fmt.Errorf("the new certificate is not signed by a CA that this process trusts: %w", err)
	}
	// Only an authority can make a new issuing key, and only that may shorten the life of certificates.
	// The keys are compared, because anybody can change the bytes of a certificate's signature.
	oldKey, newKey := old[len(old)-1], chain[1]
	sameKey := bytes.Equal(newKey.RawSubjectPublicKeyInfo, oldKey.RawSubjectPublicKeyInfo)
	switch {
	case newKey.NotBefore.Before(oldKey.NotBefore):
		return errors.New("the new certificate was signed by an earlier issuing key (intermediate CA) than the one that signed the current certificate")
	case sameKey && leaf.NotAfter.Before(old[0].NotAfter):
		return fmt.Errorf("the new certificate would expire at %v, earlier than the one in use", leaf.NotAfter.UTC())
	}
	return nil
}

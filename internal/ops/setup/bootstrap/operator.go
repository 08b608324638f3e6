package bootstrap

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	operatorLife = 365 * 24 * time.Hour
	tokenLife    = 10 * time.Minute
	askEvery     = 100 * time.Millisecond

	// A global node with an empty disk lists a region that reports to it with its old generation. So with
	// an authority that is not new, the region gets time to report before a token adds it.
	newFor       = time.Hour
	reportWithin = 20 * time.Second
)

func (h *first) operatorFiles() identity.Files {
	dir := h.Layout.OperatorDir()
	return identity.Files{
		Cert: filepath.Join(dir, "operator.pem"), Key: filepath.Join(dir, "operator.key"),
		CA: filepath.Join(dir, identity.AuthorityCert),
	}
}

// openOperator makes the operator's certificate, unless a valid one is there.
func (h *first) openOperator() error {
	h.operator = h.operatorFiles()
	source, err := identity.Load(h.operator)
	if err == nil && time.Now().Before(source.NotAfter()) && h.accepts(source) {
		return nil
	}
	if err := h.needAuthority("an operator's certificate"); err != nil {
		return err
	}
	h.survivor = h.Authority != "" && !h.global.Changed && !exists(h.operator.Cert)
	name := "admin-" + h.global.File.Shared().Node
	if h.NewAuthority { // the usual name may be revoked
		name = "admin-" + identity.Fingerprint(h.authority.Certificate())[:8]
	}
	name = strings.TrimRight(name[:min(len(name), fleet.MaxNodeName)], "-")
	cert, key, err := h.authority.Issue(identity.ID{Fleet: h.Fleet, Role: identity.Operator, Name: name}, nil,
		operatorLife)
	if err == nil {
		err = os.MkdirAll(h.Layout.OperatorDir(), 0o700)
	}
	if err == nil && h.NewAuthority { // Install would keep the old authority
		err = identity.ReplaceFile(h.operator.CA, h.authority.CertPEM(), 0o644)
	}
	if err == nil {
		_, err = h.authority.Install(h.Layout.OperatorDir(), "operator", cert, key)
	}
	return err
}

// accepts reports whether an operator's certificate works with the authority.
func (h *first) accepts(operator *identity.Source) bool {
	if h.NewAuthority {
		return h.authority.Certificate().Equal(operator.Authority())
	}
	return h.authority == nil || h.trusts(operator.Authorities())
}

func (h *first) trusts(authorities []*x509.Certificate) bool {
	return h.authority != nil && slices.ContainsFunc(authorities, h.authority.Certificate().Equal)
}

// checkContext returns an error if the context with the fleet's name is that of another fleet.
func (h *first) checkContext() error {
	all, err := client.ReadContexts()
	if err != nil {
		return err
	}
	old, ok := all.Contexts[h.Fleet]
	authorities, err := identity.ReadCerts(old.CA)
	if !ok || err != nil || old.Cert == h.operatorFiles().Cert || h.trusts(authorities) {
		return nil
	}
	return exit.Usagef("the context %s belongs to a fleet with another CA: choose another --fleet, "+
		"set --authority to that CA's ca-key.pem, or run: %s", h.Fleet, fleet.Command("context", "remove", h.Fleet))
}

// saveContext makes the context of the fleet, and makes it the current one. A context that works with
// this router stays as it is. One that has other routers gets this one too.
func (h *first) saveContext(router string) error {
	all, err := client.ReadContexts()
	if err != nil {
		return err
	}
	s := all.Contexts[h.Fleet]
	source, err := identity.Load(identity.Files{Cert: s.Cert, Key: s.Key, CA: s.CA})
	if err != nil || h.NewAuthority && !h.accepts(source) {
		s = client.Settings{Cert: h.operator.Cert, Key: h.operator.Key, CA: h.operator.CA}
	} else if slices.Contains(s.Router, router) {
		return nil
	}
	s.Router = append([]string{router}, s.Router...)
	if err := all.Set(h.Fleet, s); err != nil {
		return err
	}
	all.Current = h.Fleet
	return all.Write()
}

// askGlobal calls this host's global node as the operator, until it answers or ctx ends.
func (h *first) askGlobal(ctx context.Context, call client.Call) error {
	at, op := client.Endpoint{Address: installation.OwnGRPC(h.global.File)}, h.operator
	c := client.Exactly(client.Settings{Node: at.Address, Cert: op.Cert, Key: op.Key, CA: op.CA}, client.DefaultTimeout)
	for {
		err := c.Ask(ctx, client.Global, at, call)
		refused, _ := errors.AsType[*identity.RefusedError](err)
		outdated := refused != nil && (refused.Expired != nil || h.NewAuthority) // the node is about to replace its certificate
		if exit.Code(err) != exit.Unanswered && !outdated {
			return err
		}
		if backoff.Wait(ctx, askEvery) == nil {
			continue
		}
		err = fmt.Errorf("the global node is not ready; %s says why: %w", h.Layout.LogOf(config.RoleGlobal), err)
		if cert := h.global.File.Shared().TLS.Cert; hasExpired(cert) {
			err = fmt.Errorf("%w\nWithout its data the global node cannot replace its expired certificate: "+
				"remove %s, and run 'firebreak init' again", err, cert)
		}
		return err
	}
}

func hasExpired(cert string) bool {
	chain, err := identity.ReadCerts(cert)
	return err == nil && time.Now().After(chain[0].NotAfter)
}

// storeIssuer gives the global node an issuing key and the list of authorities, unless it has them. A key
// that this run has made replaces the stored one, because the node accepts no renewal from an earlier key.
func (h *first) storeIssuer(ctx context.Context) error {
	return h.askGlobal(ctx, func(ctx context.Context, conn *client.Conn) error {
		has, err := conn.Issuer().GetAuthority(ctx, &issuerv1.GetAuthorityRequest{})
		hasKey := len(has.GetIssuerCertificate()) > 0
		stored, _ := signed.ReadTrust(has.GetTrust()) // zero if there is none
		replace := h.NewAuthority && !(h.trusts(stored.Authorities) && h.hasSigned(has.GetIssuerCertificate()))
		if err != nil || hasKey && h.issuer == nil && !replace {
			return err
		}
		if err := h.openIssuer(); err != nil {
			return err
		}
		request := &issuerv1.SetAuthorityRequest{TtlMs: h.TTL.Milliseconds(), NewFleet: !h.hadFleet()}
		if request.Issuer, err = h.issuer.Encode(); err != nil {
			return err
		}
		// The lowest number, so that processes which have outlived their global nodes keep their lists.
		trust := signed.Trust{Number: 1, Authorities: h.authorities()}
		if hasKey {
			request.TtlMs = has.GetTtlMs()
		}
		if replace {
			trust.Number = max(uint64(time.Now().UnixMilli()), stored.Number+1)
		}
		if replace || !hasKey {
			if request.Trust, err = trust.Sign(h.authority); err != nil {
				return err
			}
		}
		h.rebuilds = !hasKey && !request.GetNewFleet()
		_, err = conn.Issuer().SetAuthority(ctx, request)
		return err
	})
}

// hasSigned reports whether a certificate in DER is from the authority.
func (h *first) hasSigned(der []byte) bool {
	c, err := x509.ParseCertificate(der)
	return err == nil && c.CheckSignatureFrom(h.authority.Certificate()) == nil
}

// newToken returns a token for one use on this host.
func (h *first) newToken(ctx context.Context, like token.Token) (t token.Token, err error) {
	if like.Region != "" && time.Since(h.authorityMade()) > newFor {
		h.Note("waiting for any existing regions to report to this global node")
		if err := backoff.Wait(ctx, reportWithin); err != nil {
			return t, errors.New("timed out before the region node joined: run 'firebreak init' again")
		}
	}
	names, _ := identity.CleanDNSNames([]string{installation.Advertised(h.global.File)}) // none for an IP address
	err = h.askGlobal(ctx, func(ctx context.Context, conn *client.Conn) error {
		made, err := conn.Issuer().CreateToken(ctx, &issuerv1.CreateTokenRequest{
			Role: string(like.Role), Region: like.Region, TtlMs: tokenLife.Milliseconds(), MaxUses: 1, DnsNames: names,
		})
		if err == nil {
			t, err = token.Parse(made.GetText())
		}
		return err
	})
	t.Globals = []string{installation.OwnGRPC(h.global.File)}
	return t, err
}

// authorityMade returns when the oldest authority that the operator trusts was made.
func (h *first) authorityMade() time.Time {
	made := time.Now()
	authorities, _ := identity.ReadCerts(h.operator.CA) // openOperator has read it
	for _, a := range authorities {
		if a.NotBefore.Before(made) {
			made = a.NotBefore
		}
	}
	return made
}

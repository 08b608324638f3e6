package renewal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/join/joinendpoint"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Request describes a process that wants to join.
type Request struct {
	Token       token.Token
	Name        string
	Home        string // of an edge whose token names none; may be empty
	Addresses   *issuerv1.Addresses
	GatewayRole bool            // a region node keeps the role gateway, which its certificate has had so far
	Files       identity.Files  // where the certificate goes; new files belong to the owner of their directory
	Network     network.Network // nil means the host's network
	Waiting     func(why error) // called after each round in which no global node answered; may be nil
	Note        func(string)    // gets warnings; may be nil
}

// RefusedError is the refusal of a global node. Its text has the remedy.
type RefusedError struct {
	Refusal issuerv1.Refusal
	Reason  string
}

func (e *RefusedError) Error() string { return e.Reason }

// Join gets a certificate with a token, and writes it with its key, the host key, the authorities and
// the learned file. Stop the process first. Join tries until ctx ends, unless a global node refuses.
// With the same host key it may be repeated, and uses the token only once. Errors have an exit code.
func Join(ctx context.Context, r Request) (*issuerv1.JoinResponse, error) {
	if err := r.Token.Identity(r.Name).Check(); err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	host, err := OpenHostKey(r.Files)
	if err != nil {
		return nil, err
	}
	key, err := identity.NewKey()
	if err != nil {
		return nil, err
	}
	response, err := r.askUntilAnswered(ctx, host, key)
	if refused, ok := errors.AsType[*RefusedError](err); ok && refused.Refusal == issuerv1.Refusal_REFUSAL_HOST_REVOKED {
		if host, err = identity.NewHostKey(HostKeyFile(r.Files)); err == nil { // the token admits a new host
			response, err = r.askUntilAnswered(ctx, host, key)
		}
	}
	if err != nil {
		return nil, err
	}
	if err := r.checkAuthorities(response); err != nil {
		return nil, err
	}
	return response, Install(r.Files, key, response)
}

// OpenHostKey reads the host key beside a certificate, or creates it and its directory.
func OpenHostKey(f identity.Files) (identity.HostKey, error) {
	key, err := identity.ReadHostKey(HostKeyFile(f))
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if err := os.MkdirAll(filepath.Dir(f.Cert), 0o750); err != nil {
		return key, err
	}
	return identity.NewHostKey(HostKeyFile(f))
}

func (r Request) askUntilAnswered(
	ctx context.Context, host identity.HostKey, key *identity.Key,
) (*issuerv1.JoinResponse, error) {
	request := &issuerv1.JoinRequest{
		Secret: r.Token.Secret[:], Name: r.Name, Addresses: r.Addresses, GatewayRole: r.GatewayRole, Home: new(cmp.Or(r.Token.Home, r.Home)),
		PublicKey: key.Public, HostKey: host.PublicKey(), Signature: signed.Claim(host.PrivateKey, key.Public),
	}
	wait := backoff.New(backoff.Config{Base: 200 * time.Millisecond, Max: 3 * time.Second}, rand.Uint64())
	for last := error(nil); ; {
		response, again, err := r.askEach(ctx, request)
		if !again {
			return response, err
		}
		if last == nil || ctx.Err() == nil { // a round that was cut short says less
			last = err
		}
		if r.Waiting != nil && ctx.Err() == nil {
			r.Waiting(err)
		}
		if backoff.Wait(ctx, wait.Next()) != nil {
			return nil, exit.With(exit.Unanswered, last)
		}
	}
}

// askEach asks the global nodes in the token's order. So hosts that join together ask the same node,
// which alone can count uses and names exactly. again reports whether a later attempt may succeed.
func (r Request) askEach(
	ctx context.Context, request *issuerv1.JoinRequest,
) (_ *issuerv1.JoinResponse, again bool, _ error) {
	var errs []error
	for _, address := range r.Token.Globals {
		response, err := joinendpoint.Call(ctx, network.OrHost(r.Network), address, r.Token, request)
		if refusal := response.GetRefusal(); err == nil && refusal == issuerv1.Refusal_REFUSAL_UNSPECIFIED {
			return response, false, nil
		} else if err == nil {
			err = &RefusedError{refusal, response.GetReason()}
		}
		_, untrusted := errors.AsType[*joinendpoint.UntrustedError](err)
		switch response.GetRefusal() {
		case issuerv1.Refusal_REFUSAL_UNSPECIFIED, issuerv1.Refusal_REFUSAL_UNAVAILABLE:
			again = again || !untrusted
		case issuerv1.Refusal_REFUSAL_UNKNOWN_TOKEN: // another global node may know it
		case issuerv1.Refusal_REFUSAL_INVALID:
			return nil, false, exit.With(exit.Usage, err)
		default:
			return nil, false, exit.With(exit.Denied, err)
		}
		errs = append(errs, fmt.Errorf("global node %s: %w", address, err))
	}
	if again {
		return nil, true, errors.Join(errs...)
	}
	return nil, false, exit.With(exit.Denied, errors.Join(errs...))
}

// Install writes the certificate for key, the authorities and the directions of a response. It
// writes nothing unless they belong together, and the certificate is valid by this host's clock.
// The caller must have checked the authorities.
func Install(f identity.Files, key *identity.Key, response *issuerv1.JoinResponse) error {
	chain, err := identity.ParseCerts("the certificate in the response", string(response.GetCertificate()))
	if err != nil {
		return err
	}
	authorities, err := identity.ParseCerts("the CA certificates in the response", string(response.GetAuthorities()))
	if err != nil {
		return err
	}
	if err := (signed.Trust{Authorities: authorities}).Certifies(chain); err != nil {
		return err
	}
	if leaf, now := chain[0], time.Now(); now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return fmt.Errorf("the new certificate is valid from %v to %v, but this host's clock shows %v: "+
			"set the clock here or on the global node", leaf.NotBefore.UTC(), leaf.NotAfter.UTC(),
			now.UTC().Truncate(time.Second))
	} else if !key.Matches(leaf) {
		return errors.New("the new certificate does not match this host's private key")
	}
	before, _ := ReadLearned(f) // a process never forgets a revocation, unless the file is damaged
	learned := Learned{TrustNumber: response.GetTrustNumber(), Revoked: before.Revoked}
	learned = learned.withDirections(response.GetDirections(), "", nil)
	err = identity.ReplaceFile(LearnedFile(f), learned.encode(), 0o600)
	if err == nil {
		err = identity.ReplaceFile(f.CA, identity.EncodeCerts(authorities...), 0o644)
	}
	if err == nil {
		err = f.Switch(key, chain)
	}
	if err != nil {
		return fmt.Errorf("write the certificate: %w", err)
	}
	return nil
}

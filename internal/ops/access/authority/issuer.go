// Package authority replaces the authority of a running fleet in three steps, and each waits for the
// processes: Add makes them trust a new one, Use issues their certificates from it, and Remove ends
// their trust in the old one.
//
// The reason for a replacement is often a stolen global node, so the package relies on no single one.
// It asks them all, signs only a list that an authority has signed before, and gives the new issuing
// key to no node that any other knows to be revoked.
package authority

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// issuer is what the global nodes that are not revoked say.
type issuer struct {
	nodes   []client.Endpoint // those with the newest list
	trust   signed.Trust      // zero if the fleet has no list
	key     *x509.Certificate // of the issuing key; nil if there is none
	ttl     time.Duration
	members []tokenadmin.Member // each once; revoked if any node says so
}

// answer is what one global node says.
type answer struct {
	from    client.Endpoint
	holder  identity.Holder
	members []tokenadmin.Member
	*issuerpb.GetAuthorityResponse
}

// readIssuer asks all global nodes. It accepts a list that one of the given authorities has signed.
func readIssuer(ctx context.Context, c *client.Client, trusted []*x509.Certificate) (issuer, error) {
	globals, err := c.Globals(ctx)
	if err != nil {
		return issuer{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	answers, errs := client.All(globals, func(at client.Endpoint) (a answer, err error) {
		err = c.AskIssuerAmong(ctx, []client.Endpoint{at}, a.read)
		return a, err
	})
	var good []answer
	for i, a := range answers {
		if errs[i] == nil {
			good = append(good, a)
		}
	}
	if len(good) == 0 {
		return issuer{}, cmp.Or(errors.Join(errs...), client.ErrNoGlobal)
	}
	return combine(good, trusted)
}

func (a *answer) read(ctx context.Context, conn *client.Conn) (err error) {
	var server peer.Peer
	a.GetAuthorityResponse, err = conn.Issuer().GetAuthority(ctx, &issuerpb.GetAuthorityRequest{}, grpc.Peer(&server))
	if err != nil {
		return err
	}
	info, _ := server.AuthInfo.(credentials.TLSInfo)
	if len(info.State.PeerCertificates) == 0 {
		return fmt.Errorf("%v presented no certificate", conn.At)
	}
	if a.holder, err = identity.HolderOf(info.State.PeerCertificates[0]); err != nil {
		return err
	}
	a.from = conn.At
	a.members, err = tokenadmin.Members(ctx, conn, "")
	return err
}

// combine drops the answers of revoked nodes, and takes the newest list of the others.
func combine(answers []answer, trusted []*x509.Certificate) (out issuer, _ error) {
	revoked := map[identity.Holder]bool{}
	for _, m := range membersOf(answers) {
		revoked[m.Holder] = m.Revoked
	}
	answers = slices.DeleteFunc(answers, func(a answer) bool { return revoked[a.holder] })
	if len(answers) == 0 {
		return out, exit.With(exit.Unanswered,
			errors.New("every global node that answers is reported as revoked: "+
				"start one that is not revoked, and give it with --node"))
	}
	var unsigned error
	for _, a := range answers {
		var trust signed.Trust
		if a.GetTrust() != nil {
			var err error
			if trust, err = signed.CheckTrust(a.GetTrust(), trusted); err != nil {
				unsigned = fmt.Errorf("%v: %w: if you trust the CA that signed it, add that CA's ca.pem to your own CA file", a.from,
					err)
				continue
			}
		}
		if trust.Number > out.trust.Number {
			out = issuer{trust: trust}
		}
		if trust.Number == out.trust.Number {
			out.take(a)
		}
	}
	if unsigned != nil && out.trust.Number == 0 {
		return out, unsigned
	}
	out.members = membersOf(answers)
	return out, nil
}

// take adds a node that has the newest list, and its issuing key if that is the newest.
func (i *issuer) take(a answer) {
	i.nodes = append(i.nodes, a.from)
	key, err := x509.ParseCertificate(a.GetIssuerCertificate())
	if err == nil && (i.key == nil || key.NotBefore.After(i.key.NotBefore)) {
		i.key, i.ttl = key, time.Duration(a.GetTtlMs())*time.Millisecond
	}
}

func membersOf(answers []answer) (all []tokenadmin.Member) {
	index := map[identity.Holder]int{}
	for _, a := range answers {
		for _, m := range a.members {
			if i, ok := index[m.Holder]; !ok {
				index[m.Holder], all = len(all), append(all, m)
			} else if m.Revoked && !all[i].Revoked {
				all[i] = m
			}
		}
	}
	return all
}

// lists reports whether the list has an authority.
func (i issuer) lists(a *x509.Certificate) bool {
	return slices.ContainsFunc(i.trust.Authorities, a.Equal)
}

// issuesFrom reports whether the issuing key is below an authority.
func (i issuer) issuesFrom(a *x509.Certificate) bool {
	return i.key != nil && i.key.CheckSignatureFrom(a) == nil
}

// sign returns a list that replaces the current one.
func (i issuer) sign(authorities []*x509.Certificate, by *identity.Authority) (*issuerpb.Signed, error) {
	if len(authorities) > identity.MaxAuthorities {
		return nil, fmt.Errorf("the fleet would trust %d CAs, but the limit is %d: remove one first",
			len(authorities), identity.MaxAuthorities)
	}
	number := max(uint64(time.Now().UnixMilli()), i.trust.Number+1)
	return signed.Trust{Number: number, Authorities: authorities}.Sign(by)
}

// store sends a change to the first node that answers.
func (i issuer) store(ctx context.Context, c *client.Client, change *issuerpb.SetAuthorityRequest) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	return c.AskIssuerAmong(ctx, i.nodes, func(ctx context.Context, conn *client.Conn) error {
		_, err := conn.Issuer().SetAuthority(ctx, change)
		return err
	})
}

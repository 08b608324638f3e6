package useraccess

import (
	"cmp"
	"context"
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
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/serve/relay"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const maxReaderName = fleet.MaxNodeName - len(identity.ReaderSuffix)

// Invite makes a token for one reader, and returns the command that redeems it.
func Invite(ctx context.Context, c *client.Client, name string, ttl time.Duration) (command string, _ error) {
	if err := checkName(name, maxReaderName); err != nil {
		return "", err
	}
	if _, err := c.Routers(); err != nil {
		return "", err
	}
	once := uint32(1)
	t, err := tokenadmin.CreateToken(ctx, c, tokenadmin.Order{Role: config.RoleEdge, Name: name + identity.ReaderSuffix, TTL: ttl, Uses: &once})
	if err != nil {
		return "", err
	}
	return acceptCommand(t.Text, routersOf(ctx, c)), nil
}

func (a Acceptance) redeem(ctx context.Context) (Accepted, error) {
	t, err := token.Parse(a.Text)
	if err != nil {
		return Accepted{}, exit.Usagef("the token is truncated or mistyped: copy the whole line that 'firebreak access invite' printed")
	}
	id := t.Identity(t.Name)
	if !id.IsReader() {
		return Accepted{}, exit.Usagef("this token is for a host: use it with 'firebreak join'")
	}
	return a.save(id, t.Pins, func(name string) (identity.Files, error) {
		dir, err := directory(name + "." + t.Name)
		if err == nil {
			err = os.MkdirAll(dir, 0o700)
		}
		if err != nil {
			return identity.Files{}, err
		}
		both := filepath.Join(dir, "reader.pem") // one file, so that commands may renew it at the same time
		files := identity.Files{Cert: both, Key: both, CA: filepath.Join(dir, identity.AuthorityCert)}
		via := relay.Network{Network: network.Host{}, Routers: a.Routers}
		_, err = renewal.Join(ctx, renewal.Request{Token: t, Name: t.Name, Files: files, Network: via})
		return files, a.explain(err, strings.TrimSuffix(t.Name, identity.ReaderSuffix))
	})
}

// explain replaces the remedy of a failed join, which is meant for hosts.
func (a Acceptance) explain(err error, name string) error {
	refused, ok := errors.AsType[*renewal.RefusedError](err)
	switch {
	case exit.Code(err) == exit.Unanswered:
		return fmt.Errorf("%w\nno global node answered through %s either: if this machine reaches a router at another address, change --router",
			err, strings.Join(a.Routers, " or "))
	case !ok || refused.Refusal == issuerpb.Refusal_REFUSAL_INVALID:
		return err
	case refused.Refusal == issuerpb.Refusal_REFUSAL_NAME_IN_USE:
		return exit.With(exit.Denied, fmt.Errorf("another machine has access as %s: ask an operator to invite you under another name, "+
			"or to invite you again after: %s", name, fleet.Command("access", "revoke", name)))
	}
	cause, _, _ := strings.Cut(refused.Reason, ": ")
	return exit.With(exit.Denied, fmt.Errorf("%s: ask an operator to run: %s", cause, fleet.Command("access", "invite", name)))
}

// renewWithin limits the delay of a command while the global nodes are down.
const renewWithin = 5 * time.Second

// Renew replaces a reader's certificate after a third of its lifetime. It leaves other certificates alone.
func Renew(ctx context.Context, c *client.Client, now time.Time) error {
	source, _ := c.Identity() // the command reports the error
	if source == nil || !source.ID().IsReader() || !c.HasRouter() {
		return nil
	}
	own, _ := source.Chain()
	due := own[0].NotBefore.Add(own[0].NotAfter.Sub(own[0].NotBefore) / 3)
	if now.Before(due) || now.After(own[0].NotAfter) {
		return nil
	}
	key, err := identity.NewKey()
	if err != nil {
		return err
	}
	return c.WithTimeout(min(c.Timeout(), renewWithin)).AskIssuer(ctx, func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Issuer().Renew(ctx, &issuerpb.RenewRequest{PublicKey: key.Public})
		if err != nil {
			return err
		}
		chain, err := identity.ParseCerts("the new certificate", string(reply.GetCertificate()))
		if err != nil {
			return err
		}
		if holder, _ := identity.HolderOf(chain[0]); holder != source.Holder() || !key.Matches(chain[0]) {
			return fmt.Errorf("%v returned a certificate for another identity or key", conn.At)
		}
		if err := source.Verify(chain, time.Now()); err != nil {
			return fmt.Errorf("verify the new certificate: %w", err)
		}
		return source.Files().Switch(key, chain)
	})
}

// Reader is a reader's certificate, or a token that was not redeemed yet.
type Reader struct {
	Name    string `json:"name"`
	State   string `json:"state"` // invited, active, expired or revoked
	Token   string `json:"token"`
	Expires int64  `json:"expires_unix_ms"`
}

// List returns the readers, sorted by name.
func List(ctx context.Context, c *client.Client) ([]Reader, error) {
	tokens, err := tokenadmin.ListTokens(ctx, c)
	if err != nil {
		return nil, err
	}
	all := []Reader{}
	for _, t := range tokens {
		if t.Role == tokenadmin.RoleReader && t.State == "active" {
			all = append(all, Reader{t.Name, "invited", t.ID, t.Expires})
		}
	}
	members, err := tokenadmin.MembersNamed(ctx, c, "")
	for _, m := range members {
		state := "active"
		if m.Revoked {
			state = "revoked"
		} else if m.Expires.Before(time.Now()) {
			state = "expired"
		}
		if m.ID.IsReader() && m.HasJoined() {
			all = append(all, Reader{strings.TrimSuffix(m.ID.Name, identity.ReaderSuffix), state, m.Token, m.Expires.UnixMilli()})
		}
	}
	slices.SortStableFunc(all, func(a, b Reader) int { return cmp.Compare(a.Name, b.Name) })
	return all, err
}

// Revoke revokes a reader's tokens and then its certificates, so that no token is redeemed in between.
func Revoke(ctx context.Context, c *client.Client, name string) error {
	if err := checkName(name, maxReaderName); err != nil {
		return err
	}
	tokens, err := tokenadmin.ListTokens(ctx, c)
	if err != nil {
		return err
	}
	tokens = slices.DeleteFunc(tokens, func(t tokenadmin.Token) bool { return t.Role != tokenadmin.RoleReader || t.Name != name })
	for _, t := range tokens {
		if t.State != "active" {
			continue
		}
		if _, err := tokenadmin.RevokeToken(ctx, c, t.ID); err != nil {
			return err
		}
	}
	members, err := tokenadmin.MembersNamed(ctx, c, name+identity.ReaderSuffix)
	if err != nil {
		return err
	}
	members = slices.DeleteFunc(members, func(m tokenadmin.Member) bool { return !m.ID.IsReader() })
	if len(tokens)+len(members) == 0 {
		return exit.With(exit.NotFound, fmt.Errorf("%s is not in 'firebreak access list'\n"+
			"To revoke a reader from before a rebuild of the global nodes, run: %s\nTo revoke an operator, run: %s",
			name, fleet.Command("revoke", "client/"+name+identity.ReaderSuffix), fleet.Command("revoke", "operator/"+name)))
	}
	return tokenadmin.RevokeHosts(ctx, c, members, true) // the fleet depends on no reader
}

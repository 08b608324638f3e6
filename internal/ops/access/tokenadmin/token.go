package tokenadmin

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Token describes a token. It has no secret.
type Token struct {
	ID        string `json:"id"`
	Role      string `json:"role"`
	Region    string `json:"region"`
	Home      string `json:"home,omitempty"`     // of the edges that join with it
	Name      string `json:"name"`               // the only name that may join; empty for any
	State     string `json:"state"`              // active, expired, used or revoked
	Stranded  bool   `json:"stranded,omitempty"` // it is active, but names none of the fleet's global nodes
	Uses      uint32 `json:"uses"`
	MaxUses   uint32 `json:"max_uses"` // zero for no limit
	Created   int64  `json:"created_unix_ms"`
	Expires   int64  `json:"expires_unix_ms"`
	CreatedBy string `json:"created_by"`

	ShortLived  bool `json:"short_lived"`            // it admits short-lived hosts
	ReadsTables bool `json:"reads_tables,omitempty"` // its edges may read users' tables

	DNSNames []string `json:"dns_names,omitempty"` // granted to each host
}

const stateActive = "active"

// RoleReader is the Role of a token for a person with read-only access.
const RoleReader = "reader"

func tokenOf(t *issuerpb.Token) Token {
	out := Token{
		ID: t.GetId(), Role: t.GetRole(), Region: t.GetRegion(), Home: t.GetHome(), Name: t.GetName(), State: t.GetState(),
		Uses: t.GetUses(), MaxUses: t.GetMaxUses(), ShortLived: t.GetShortLived(), Stranded: t.GetStranded(),
		Created: t.GetCreatedUnixMs(), Expires: t.GetExpiresUnixMs(), CreatedBy: t.GetCreatedBy(), DNSNames: t.GetDnsNames(),
		ReadsTables: t.GetReadsTables(),
	}
	if name, ok := strings.CutSuffix(out.Name, identity.ReaderSuffix); ok && out.Role == string(config.RoleEdge) {
		out.Role = RoleReader
		out.Name = name
	}
	return out
}

// Order describes a token to make.
type Order struct {
	Role    config.Role
	Region  string        // for the role region only
	Home    string        // for the role edge only; may be empty
	TTL     time.Duration // zero means an hour; a year with ShortLived
	Uses    *uint32       // zero for no limit; nil means no limit for regions and edges, and 1 otherwise
	Name    string        // the only name that may join; empty for any
	Replace string        // a name whose holders are revoked; only that name may join, once
	Force   bool          // replace even a running host, an edge of another home, or the last gateway, router or global node

	ShortLived  bool // for the roles region and edge, without Replace
	ReadsTables bool // for the role edge only

	DNSNames []string // granted to each host; with Replace, none means those of the replaced host

	Note func(format string, args ...any) // reports a wait; may be nil
}

func (o Order) request() *issuerpb.CreateTokenRequest {
	ttl, uses := time.Hour, uint32(0)
	if o.ShortLived { // it stays in a launch template
		ttl = 365 * 24 * time.Hour
	}
	if o.TTL > 0 {
		ttl = o.TTL
	}
	if o.Role == config.RoleGlobal || o.Role == config.RoleRouter || o.Replace != "" {
		uses = 1
	}
	if o.Uses != nil {
		uses = *o.Uses
	}
	return &issuerpb.CreateTokenRequest{
		Role: string(o.Role), Region: o.Region, Name: cmp.Or(o.Replace, o.Name), TtlMs: max(1, ttl.Milliseconds()), MaxUses: uses,
		ShortLived: o.ShortLived, DnsNames: o.DNSNames, Home: o.Home, ReadsTables: o.ReadsTables,
	}
}

// Created is the answer of token create.
type Created struct {
	Token
	Text      string `json:"token"`   // with the secret
	Command   string `json:"command"` // the line to paste
	NewRegion bool   `json:"new_region"`
	Replaced  int    `json:"replaced"` // hosts of the name that this call has revoked

	UnknownHome bool `json:"unknown_home,omitempty"` // the fleet has no such region
}

// CreateToken makes a token.
func CreateToken(ctx context.Context, c *client.Client, o Order) (out Created, err error) {
	operator, err := c.Operator()
	if err != nil {
		return out, err
	}
	if o.Replace, err = o.nameToReplace(); err != nil {
		return out, err
	}
	kind := token.Token{Fleet: operator.ID().Fleet, Role: o.Role, Region: o.Region, Name: o.Replace, ShortLived: o.ShortLived}
	if err := cmp.Or(kind.Identity("any").Check(), home.Check(o.Home), kind.CheckShortLived()); err != nil {
		return out, exit.With(exit.Usage, err)
	}
	if o.ReadsTables && o.Role != config.RoleEdge {
		return out, exit.Usagef("--read-tables needs --role edge")
	}
	if _, err := identity.CleanDNSNames(o.DNSNames); err != nil {
		return out, exit.Usagef("--dns-name: %v", err)
	}
	replaced := kind.Identity(o.Replace)
	if err := replaced.Check(); o.Replace != "" && err != nil {
		return out, exit.Usagef("--replace: %w", err)
	}
	if o.Replace != "" && !o.Force {
		if err := checkReplace(ctx, c, o, replaced); err != nil {
			return out, err
		}
	}
	err = c.AskIssuerBesides(ctx, o.Replace, func(ctx context.Context, conn *client.Conn) (err error) {
		if o.Replace != "" && len(o.DNSNames) == 0 {
			if o.DNSNames, err = inheritedNames(ctx, conn, replaced); err != nil {
				return err
			}
		}
		if o.Replace != "" {
			if out.Replaced, err = revokeReplaced(ctx, conn, operator, replaced, o.Force); err != nil {
				return err
			}
		}
		if out.NewRegion, err = isNewRegion(ctx, conn, o.Region); err != nil {
			return err
		}
		if out.UnknownHome, err = isNewRegion(ctx, conn, o.Home); err != nil {
			return err
		}
		reply, err := conn.Issuer().CreateToken(ctx, o.request())
		if err != nil {
			return err
		}
		made, err := token.Parse(reply.GetText())
		if err != nil || !isPlainToken(reply.GetText()) {
			return fmt.Errorf("%v returned an invalid token", conn.At)
		}
		if err := checkPins(conn, operator, made); err != nil {
			// Nobody gets the secret, so the token does no harm if this fails.
			_, _ = conn.Issuer().RevokeToken(ctx, &issuerpb.RevokeTokenRequest{Id: made.Secret.ID()})
			return err
		}
		made.Home = o.Home // the edge asks for it, even if the global node has not stored it
		out.Token = tokenOf(reply.GetToken())
		out.Home = made.Home
		out.Text = made.Text()
		out.Command = "firebreak join " + out.Text
		return nil
	})
	return out, err
}

// checkPins returns an error if a token names a CA that the operator does not trust. Hosts trust the
// CAs that a token names, so the global node's word is not enough for those.
func checkPins(conn *client.Conn, operator *identity.Source, made token.Token) error {
	for _, pin := range made.Pins {
		if !slices.ContainsFunc(operator.Authorities(), func(a *x509.Certificate) bool { return identity.Fingerprint(a) == pin }) {
			return fmt.Errorf("%v made a token for the CA %s, which is not in %s: if that is the fleet's new CA, append its ca.pem to that file",
				conn.At, pin, operator.Files().CA)
		}
	}
	return nil
}

// isPlainToken reports whether a text is a token and nothing else. The text goes to a root shell.
func isPlainToken(text string) bool {
	t, err := token.Parse(text)
	return err == nil && t.Text() == text
}

func isNewRegion(ctx context.Context, conn *client.Conn, region string) (bool, error) {
	if region == "" {
		return false, nil
	}
	reply, err := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{})
	isIt := func(r *globalpb.RegionInfo) bool { return r.GetRegion() == region }
	return !slices.ContainsFunc(reply.GetRegions(), isIt), err
}

// ListTokens returns all active tokens and the newest others, the oldest first.
func ListTokens(ctx context.Context, c *client.Client) (all []Token, err error) {
	err = c.AskIssuer(ctx, client.Into(&all, listTokens))
	return all, err
}

func listTokens(ctx context.Context, conn *client.Conn) ([]Token, error) {
	reply, err := conn.Issuer().ListTokens(ctx, &issuerpb.ListTokensRequest{})
	all := []Token{}
	for _, t := range reply.GetTokens() {
		all = append(all, tokenOf(t))
	}
	return all, err
}

// RevokeToken makes a token unusable, and returns its id. text is the id, or has the token itself.
// No error repeats text, and no secret leaves this host.
func RevokeToken(ctx context.Context, c *client.Client, text string) (id string, _ error) {
	id = strings.TrimSpace(text)
	if strings.Contains(text, token.Prefix) {
		t, err := token.Parse(text)
		if err != nil {
			return "", exit.With(exit.Usage, err)
		}
		id = t.Secret.ID()
	}
	if len(id) != len(token.Secret{}.ID()) {
		return "", exit.Usagef("this is neither a token nor a token id: 'firebreak token list' shows the ids")
	}
	return id, c.AskIssuer(ctx, func(ctx context.Context, conn *client.Conn) error {
		_, err := conn.Issuer().RevokeToken(ctx, &issuerpb.RevokeTokenRequest{Id: id})
		return client.NotFound(err)
	})
}

// Package tokenadmin decides who belongs to a fleet. It makes tokens, revokes certificates, and takes
// a host out. Each procedure asks the issuer of one global node, and is safe to repeat.
package tokenadmin

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Member is a process that has joined, or an identity that was revoked.
type Member struct {
	identity.Holder
	Address string    // gRPC; may be empty
	Token   string    // id of the token that it joined with; may be empty
	Expires time.Time // of its newest certificate
	Revoked bool

	Joined     time.Time
	Unstarted  bool     // its process has never called a global node
	AdmittedBy []string // the operators who created any token that it has used

	proof *issuerpb.Signed // of Revoked, unchecked
}

// HasJoined reports whether the issuer made the member's certificate.
func (m Member) HasJoined() bool { return m.Host != "" }

// isValid reports whether the member has a certificate that the fleet accepts.
func (m Member) isValid(now time.Time) bool { return !m.Revoked && !m.Expires.Before(now) }

// Members returns the members with a name, the oldest first. An empty name returns all.
func Members(ctx context.Context, conn *client.Conn, name string) ([]Member, error) {
	return listMembers(ctx, conn, &issuerpb.ListMembersRequest{Name: name})
}

// MembersNamed is like [Members], but connects to a global node. It asks the node of that name last.
func MembersNamed(ctx context.Context, c *client.Client, name string) (all []Member, err error) {
	err = c.AskIssuerBesides(ctx, name, func(ctx context.Context, conn *client.Conn) (err error) {
		all, err = Members(ctx, conn, name)
		return err
	})
	return all, err
}

func listMembers(ctx context.Context, conn *client.Conn, request *issuerpb.ListMembersRequest) (all []Member, _ error) {
	for page, err := range client.Messages(conn.Issuer().ListMembers(ctx, request)) {
		if err != nil {
			return nil, err
		}
		for _, m := range page.GetMembers() {
			h, err := identity.ParseHolder(m.GetIdentity(), m.GetHost())
			if err != nil {
				continue // a role of a later release
			}
			all = append(all, Member{
				Holder: h, Address: m.GetAddresses().GetGrpc(), Token: m.GetToken(), Expires: time.UnixMilli(m.GetExpiresUnixMs()),
				Revoked: m.GetRevoked(), Joined: time.UnixMilli(m.GetJoinedUnixMs()), Unstarted: m.GetUnstarted(),
				AdmittedBy: m.GetAdmittedBy(), proof: m.GetRevocation(),
			})
		}
	}
	return all, nil
}

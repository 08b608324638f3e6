package tokenadmin

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// HostsOfToken returns the members that have used a token and are neither revoked nor past the end of their
// certificates, the newest first.
func HostsOfToken(ctx context.Context, c *client.Client, id string) (all []Member, err error) {
	err = c.AskIssuer(ctx, func(ctx context.Context, conn *client.Conn) (err error) {
		all, err = listMembers(ctx, conn, &issuerpb.ListMembersRequest{Token: id})
		return err
	})
	now := time.Now()
	slices.Reverse(all)
	// The caller may revoke them all, so the answer must name the token for each.
	return slices.DeleteFunc(all, func(m Member) bool { return m.Token != id || !m.isValid(now) }), err
}

// RevokeHosts revokes members by their host keys, so a later host with the same name stays. Without force,
// it revokes none if they include the last gateway of a region, the last router or the last global node.
func RevokeHosts(ctx context.Context, c *client.Client, members []Member, force bool) error {
	operator, err := c.Operator()
	if err != nil {
		return err
	}
	holders := unrevoked(members)
	if !force {
		if err := checkOthersRemain(ctx, c, holders); err != nil {
			return err
		}
	}
	for some := range slices.Chunk(holders, 16*perCall) { // each has its own timeout
		err := c.AskIssuerBesides(ctx, some[0].ID.Name, func(ctx context.Context, conn *client.Conn) error {
			return revoke(ctx, conn, operator, some, &issuerpb.RevokeRequest{Force: force})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

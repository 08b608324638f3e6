package tokenadmin

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Granted is the answer of host names.
type Granted struct {
	Name     string   `json:"name"` // with its region or role
	DNSNames []string `json:"dns_names"`
}

// GrantNames adds and removes DNS names of the host that has joined under a name, and returns the result.
func GrantNames(ctx context.Context, c *client.Client, name string, add, remove []string) (Granted, error) {
	add, errAdd := identity.CleanDNSNames(add)
	remove, errRemove := identity.CleanDNSNames(remove)
	if err := cmp.Or(errAdd, errRemove); err != nil {
		return Granted{}, exit.With(exit.Usage, err)
	}
	s, err := findSubject(ctx, c, name, true)
	if err != nil {
		return Granted{}, err
	}
	holders := unrevoked(s.members)
	if len(holders) == 0 {
		return Granted{}, notFound("no host has joined as %s, or it was revoked: see 'firebreak host list'. "+
			"A manually issued certificate gets its names from 'firebreak tls issue --host'", s.path)
	}
	h := holders[len(holders)-1] // the others have expired
	out := Granted{Name: s.path}
	err = c.AskIssuer(ctx, func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Issuer().GrantNames(ctx, &issuerpb.GrantNamesRequest{Identity: h.ID.String(), Host: h.Host, Add: add, Remove: remove})
		out.DNSNames = append([]string{}, reply.GetGrant().GetDnsNames()...)
		return err
	})
	return out, err
}

// inheritedNames returns the DNS names of the last host that has joined with an identity.
func inheritedNames(ctx context.Context, conn *client.Conn, id identity.ID) ([]string, error) {
	members, err := Members(ctx, conn, id.Name)
	members = slices.DeleteFunc(members, func(m Member) bool { return m.ID != id || !m.HasJoined() })
	if err != nil || len(members) == 0 {
		return nil, err
	}
	reply, err := conn.Issuer().GrantNames(ctx, &issuerpb.GrantNamesRequest{Identity: id.String(), Host: members[len(members)-1].Host})
	if status.Code(err) == codes.NotFound {
		return nil, nil
	}
	return reply.GetGrant().GetDnsNames(), err
}

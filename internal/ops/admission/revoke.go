package admission

import (
	"context"
	"errors"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// operatorOf returns the certificate with which the client signs revocations.
func operatorOf(c *client.Client) (*identity.Source, error) {
	source, err := c.Identity()
	if err == nil && source == nil {
		err = exit.With(exit.Usage, errors.New("this command asks a global node, with an operator's certificate: "+
			"run it where 'firebreak init' ran, or give --router, --cert, --key and --ca"))
	}
	return source, err
}

func unrevoked(members []Member) (out []identity.Holder) {
	for _, m := range members {
		if !m.Revoked {
			out = append(out, m.Holder)
		}
	}
	return out
}

// perCall is the number of revocations that an issuer accepts in one call.
const perCall = 64

// revoke signs the revocations of holders, and sends them with the options of a request.
func revoke(
	ctx context.Context, conn *client.Conn, operator *identity.Source, holders []identity.Holder, options *issuerpb.RevokeRequest,
) error {
	for some := range slices.Chunk(holders, perCall) {
		request := &issuerpb.RevokeRequest{Force: options.GetForce(), DryRun: options.GetDryRun()}
		for _, h := range some {
			s, err := signed.Revoke(h, operator)
			if err != nil {
				return err
			}
			request.Revocations = append(request.Revocations, s)
		}
		if _, err := conn.Issuer().Revoke(ctx, request); err != nil {
			return err
		}
	}
	return nil
}

package tokenadmin

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// RevokeHolders is RevokeAgain for revocations that the caller has verified by other means.
func RevokeHolders(ctx context.Context, conn *client.Conn, operator *identity.Source, holders []identity.Holder) error {
	return revoke(ctx, conn, operator, holders, &issuerpb.RevokeRequest{Force: true})
}

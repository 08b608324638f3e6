// Package ownquery marks the requests that a router makes for its own work, such as a lookup.
// Routers and nodes keep separate limits for them, so that they never wait for a user's SQL.
package ownquery

import (
	"context"

	"google.golang.org/grpc/metadata"
)

// header is the mark on the wire.
const header = "firebreak-own-query"

type key struct{}

// Mark returns a context for the router's own requests. Never use it for SQL that a user wrote.
func Mark(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(context.WithValue(ctx, key{}, true), header, "true")
}

// Marked reports whether ctx comes from Mark.
func Marked(ctx context.Context) bool { return ctx.Value(key{}) != nil }

// Received reports whether the caller of a gRPC method used Mark. Believe it only of a router.
func Received(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, header)) > 0
}

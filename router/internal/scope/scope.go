// Package scope tells an edge's check which changes of the catalog it must wait for. Without that
// limit, churn in another region would delay the answers of a canary.
package scope

import "context"

type key struct{}

// UpTo returns a context for a check that need not wait for the changes after a catalog.Cursor.
func UpTo(ctx context.Context, cursor uint64) context.Context {
	return context.WithValue(ctx, key{}, cursor)
}

// Of returns the cursor that UpTo has stored.
func Of(ctx context.Context) (cursor uint64, limited bool) {
	cursor, limited = ctx.Value(key{}).(uint64)
	return cursor, limited
}

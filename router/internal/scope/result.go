package scope

import "context"

// Result says what the error of a check cannot: a check that passes may prove nothing about some apps on trial.
type Result struct {
	Died bool // the check fails because its proxy has crashed

	Untested []string // the proxy has not loaded them, and would not: another proxy must try their rows
	Refused  []Topic  // the proxy works only without some row of these, so their rows stay on trial
}

// Topic is an app in one region. The empty region stands for all.
type Topic struct{ Region, App string }

type resultKey struct{}

// Collect returns a context for a check, in which Report fills r.
func Collect(ctx context.Context, r *Result) context.Context {
	return context.WithValue(ctx, resultKey{}, r)
}

// Report sets the result of the check that has ctx. Call it before the check returns.
func Report(ctx context.Context, r Result) {
	if to, ok := ctx.Value(resultKey{}).(*Result); ok {
		*to = r
	}
}

package scope

import "context"

// Result says what the error of a check cannot: a check that passes may prove nothing about some apps on trial.
type Result struct {
	Died bool // the check fails because its proxy has crashed

	Untested []string // the proxy has not loaded them, and would not: another proxy must try their rows
	Refused  []string // the proxy works only because a row of theirs is kept back, so they stay on trial
}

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

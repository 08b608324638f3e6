package judge

import (
	"fmt"
	"time"
)

// SlowAfter is the time from which a request counts as slow. A request that waits for the connect
// timeout of the nginx example reaches it.
const SlowAfter = time.Second

// Result is the outcome of one request. Its four verdicts are independent of each other.
type Result struct {
	Route   *Route
	Sent    time.Time
	Took    time.Duration
	Machine Machine // the machine that answered, if any
	Err     error
}

// Failed reports whether the request got no answer, or an answer with an error.
func (r Result) Failed() bool { return r.Err != nil }

// Slow reports whether the request took SlowAfter or longer.
func (r Result) Slow() bool { return r.Took >= SlowAfter }

// LeftRegion reports whether a machine outside the proxy's region answered.
func (r Result) LeftRegion() bool {
	return r.Route.Region != "" && r.Machine.Region != "" && r.Machine.Region != r.Route.Region
}

// WrongApp reports whether a machine of another app answered. That includes a success from a server
// that names no app. A failure that names no app comes from the proxy.
func (r Result) WrongApp() bool {
	return r.Machine.App != r.Route.App && (r.Machine.App != "" || !r.Failed())
}

// Check returns an error if the request failed or reached the wrong app. The error wraps Err,
// unless the app was wrong.
func (r Result) Check() error {
	var err error
	switch {
	case r.WrongApp():
		err = fmt.Errorf("machine %v of the wrong app %q answered", r.Machine, r.Machine.App)
	case !r.Failed():
		return nil
	case r.Machine != Machine{}:
		err = fmt.Errorf("machine %v: %w", r.Machine, r.Err)
	default:
		err = r.Err
	}
	return fmt.Errorf("request for %s through %s at %s: %w", r.Route.App, r.Route.Proxy, r.Sent.Format("15:04:05.000"), err)
}

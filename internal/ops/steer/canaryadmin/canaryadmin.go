// Package canaryadmin lists the holds of all routers, and denies or releases one. Each router has its own
// holds, so every request goes to the client's routers and to all routers that those know. An answer
// that lacks a router is partial; a request fails only if no router answers.
package canaryadmin

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Hold is a row that stays in its region because no proxy has survived it, or that a proxy withholds. Its
// first four fields name the row.
type Hold struct {
	Region  string   `json:"region"`
	Worker  string   `json:"worker"`
	Machine string   `json:"machine"`
	App     string   `json:"app"`
	Scope   string   `json:"scope"`   // what waits: app, or machine if it is denied
	Proxies []string `json:"proxies"` // that withhold it, or else that should try it
	Rows    uint64   `json:"rows"`    // that wait
	Since   int64    `json:"since_unix_ms"`
	Denied  bool     `json:"denied"`
}

// HoldsOf converts the holds that a router has sent. The result is never nil.
func HoldsOf(holds []*routerpb.Hold) []Hold {
	out := make([]Hold, len(holds))
	for i, h := range holds {
		out[i] = Hold{
			Region: h.GetRegion(), Worker: h.GetWorker(), Machine: h.GetMachine(), App: h.GetApp(),
			Scope: h.GetScope(), Proxies: append([]string{}, h.GetProxies()...),
			Rows: h.GetRows(), Since: h.GetSinceUnixMs(), Denied: h.GetDenied(),
		}
	}
	return out
}

// Path returns REGION/WORKER, by which deny and release name the hold.
func (h Hold) Path() string { return alarm.NodePath(h.Region, h.Worker) }

// Names reports whether the hold is about a machine's row.
func (h Hold) Names(region, worker, machine string) bool {
	return h.Region == region && h.Worker == worker && h.Machine == machine
}

// Why says why proxies do not get the row of the hold.
func (h Hold) Why() string {
	if h.Denied {
		return "an operator denied its latest change"
	}
	return "its latest change has not passed a canary"
}

// RowText names the row of the hold.
func (h Hold) RowText() string {
	return fmt.Sprintf("machine %q of app %s on %s", h.Machine, h.App, h.Path())
}

// Proxy is one proxy that answers its router: all connections of one certificate.
type Proxy struct {
	Name           string `json:"name"`
	Home           string `json:"home,omitempty"`
	State          string `json:"state"`
	Connections    uint32 `json:"connections"`
	AnswerTimeUS   int64  `json:"answer_time_us"`
	AnswerWithinMS int64  `json:"answer_within_ms"`
	Checks         bool   `json:"checks"`
	Failure        string `json:"failure,omitempty"`
}

// List returns the holds and the proxies of all routers.
func List(ctx context.Context, c *client.Client) (Answer, error) { return askAll(ctx, c, list) }

func list(ctx context.Context, service routerpb.RouterServiceClient, r *Router) error {
	reply, err := service.ListCanaries(ctx, &routerpb.ListCanariesRequest{})
	r.Off, r.Holds = reply.GetOff(), HoldsOf(reply.GetHolds())
	for _, c := range reply.GetCanaries() {
		r.Canaries = append(r.Canaries, Proxy{
			Name: c.GetName(), Home: c.GetHome(), State: c.GetState(), Connections: c.GetConnections(),
			AnswerTimeUS: c.GetAnswerTimeUs(), AnswerWithinMS: c.GetAnswerWithinMs(),
			Checks: c.GetChecks(), Failure: c.GetFailure(),
		})
	}
	return err
}

// Warning says why a router does not protect its proxies from a bad row, or returns "".
func (r *Router) Warning() string {
	var shared []string
	for _, c := range r.Canaries {
		if c.Connections > 1 {
			shared = append(shared, fmt.Sprintf("%s (%d connections)", c.Name, c.Connections))
		}
	}
	switch {
	case r.Off:
		return "has canaries switched off by no_canary: it sends each change to other regions at once"
	case len(shared) > 0:
		return "has connections that share a certificate: " + alarm.Abbreviate(shared) +
			". They count as one proxy, so a bad row of another region can reach all of them. " +
			"Give each proxy a certificate with its own name."
	}
	return ""
}

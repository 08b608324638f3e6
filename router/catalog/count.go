package catalog

import (
	"net/netip"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/tally"
)

// Count adds requests that the machine of an app at an address has got, and how many of them were errors.
// `firebreak status` shows the counts, and `firebreak deploy` judges a release by them. They move no traffic.
// A Transport calls Count itself.
//
// Each try is a request. An error is a status of 500 or above, a failed try, or a request that its client
// gave up. The zero address means that the proxy had no machine to try. Count ignores an app that the catalog
// does not know. It does not wait for the catalog's other work, so a proxy may call it for each request.
func (c *Client) Count(app string, at netip.AddrPort, requests, errors uint64) {
	c.counts.Add(app, at, tally.Counts{Requests: requests, Errors: min(errors, requests)})
}

func (c *Client) candidates(app string) (_ []Endpoint, known bool) {
	view, known := c.Lookup(app)
	return view.Candidates, known && app != AllApps
}

// notCounting returns why the proxy's requests are not counted, or "".
func (c *Client) notCounting() string {
	switch {
	case c.cfg.NotCounting != nil:
		return c.cfg.NotCounting()
	case !c.counts.InUse():
		return "its program counts no requests: send them through the catalog's Transport, or call Count"
	}
	return ""
}

func (c *Client) answerCounts(q *regionv1.EdgeQuestion) *regionv1.EdgeAnswer {
	if reason := c.notCounting(); reason != "" {
		return notDone(reason)
	}
	found := c.counts.Compare(tally.Group{App: q.GetApp(), Region: c.cfg.Home, Worker: q.GetWorker(), Machines: q.GetIds()})
	return &regionv1.EdgeAnswer{Counts: &regionv1.EdgeCounts{
		Series: found.Series, Weight: found.Weight,
		Requests: found.Own.Requests, Errors: found.Own.Errors, PeerRequests: found.Peers.Requests, PeerErrors: found.Peers.Errors,
	}}
}

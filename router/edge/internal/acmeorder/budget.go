package acmeorder

import (
	"cmp"
	"slices"
	"time"
)

// Let's Encrypt allows an account 300 orders at once, and 100 more each hour. Caddy spends two for a name
// that fails, and renewals and the user's own sites need the rest.
const (
	refill      = 10
	refillEvery = 15 * time.Minute // in steps, so that waiting names share a reload of Caddy
)

// budget counts the recent orders of the edge.
type budget struct {
	Spent    int       `json:"spent"`
	Refilled time.Time `json:"refilled"`
}

func (b *budget) refill(now time.Time) {
	now = now.Truncate(refillEvery)
	steps := max(0, int(now.Sub(b.Refilled)/refillEvery))
	b.Spent = max(0, b.Spent-steps*refill)
	b.Refilled = now
}

// share returns up to how many recent orders a name may be ordered. So other regions leave a reserve for the
// home, and names that have failed leave one for new names.
func (s *Schedule) share(host Host) int {
	share := 60
	if host.AtHome {
		share += 40
	}
	if s.Names[host.Name].Fresh {
		share += 20
	}
	return share
}

// due returns the names whose orders are due, as far as the budget allows them. The caller holds mu.
func (s *Schedule) due(now time.Time) (due []Host) {
	s.Budget.refill(now)
	for _, host := range s.listed {
		if host.Open && s.Budget.Spent < s.share(host) && s.Names[host.Name].isDue(pauses[s.cfg.Proxy.Kind], now) {
			due = append(due, host)
		}
	}
	slices.SortStableFunc(due, func(a, b Host) int {
		return cmp.Or(s.share(b)-s.share(a), s.Names[a.Name].Ordered.Compare(s.Names[b.Name].Ordered))
	})
	for i, host := range due {
		if s.Budget.Spent+i >= s.share(host) {
			return due[:i]
		}
	}
	return due
}

// mayCancel reports whether a reload might cancel an order now. The caller holds mu.
func (s *Schedule) mayCancel(now time.Time) bool {
	return s.reloads && slices.ContainsFunc(s.in(loaded), func(host string) bool {
		return now.Sub(s.Names[host].Ordered).Abs() < orderTakes
	})
}

package facts

import (
	"cmp"
	"crypto/x509"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/certexpiry"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

const (
	callerMemory = time.Hour // after the caller's last connection has ended
	maxCallers   = 4096      // beyond that, the caller whose certificate expires last is forgotten
	maxListed    = 16        // the facts list at most this many callers, and as many peers that died
)

// Callers remembers the newest certificate of each identity that connects to the process. It
// counts connections, so calls cost nothing. The zero value is ready. Safe for concurrent use.
type Callers struct {
	mu  sync.Mutex
	all map[identity.ID]*caller
}

// caller is one certificate. Callers.mu guards open and lastSeen.
type caller struct {
	notBefore, notAfter time.Time
	open                int       // connections
	lastSeen            time.Time // when a connection last ended
	renewedAt           time.Time // when it replaced a certificate that expired soon; zero if it did not
}

func (c *caller) expiresSoon(now time.Time) bool {
	return !now.Before(certexpiry.NoticeFrom(c.notBefore, c.notAfter))
}

func (c *caller) forgotten(now time.Time) bool {
	return c.open == 0 && now.Sub(c.lastSeen) >= callerMemory
}

// compare orders certificates by their date of issue, and then by their expiry.
func (c *caller) compare(other *caller) int {
	return cmp.Or(c.notBefore.Compare(other.notBefore), c.notAfter.Compare(other.notAfter))
}

// Connected implements rpc.Callers. It forgets a caller that has joined: that one renews its
// certificate while its connections stay open, and reports a failure itself.
func (c *Callers) Connected(id identity.ID, cert *x509.Certificate) (closed func()) {
	one := &caller{notBefore: cert.NotBefore, notAfter: cert.NotAfter}
	c.mu.Lock()
	defer c.mu.Unlock()
	if holder, _ := identity.HolderOf(cert); holder.Host != "" {
		delete(c.all, id)
		return func() {}
	}
	one = c.entry(id, one, time.Now())
	one.open++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		one.open--
		one.lastSeen = time.Now()
	}
}

// Count returns a handler that counts each request as a connection of its certificate. It is
// for a listener with few requests, which has verified the certificate.
func (c *Callers) Count(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
			if id, err := identity.FromCertificate(r.TLS.PeerCertificates[0]); err == nil {
				defer c.Connected(id, r.TLS.PeerCertificates[0])()
			}
		}
		next.ServeHTTP(w, r)
	})
}

// entry returns the entry that counts the connections of a certificate. If the identity has called
// with a newer certificate, the entry is not stored.
func (c *Callers) entry(id identity.ID, one *caller, now time.Time) *caller {
	known := c.all[id]
	switch {
	case c.all == nil:
		c.all = map[identity.ID]*caller{}
	case known == nil:
		c.makeRoom(now)
	case one.compare(known) == 0:
		return known
	case one.compare(known) < 0 && !known.forgotten(now):
		return one
	case known.expiresSoon(now):
		one.renewedAt = now
	}
	c.all[id] = one
	return one
}

func (c *Callers) makeRoom(now time.Time) {
	if len(c.all) < maxCallers {
		return
	}
	var last identity.ID
	var lastExpiry time.Time
	for id, one := range c.all {
		if one.forgotten(now) {
			delete(c.all, id)
			return
		}
		if one.notAfter.After(lastExpiry) {
			last, lastExpiry = id, one.notAfter
		}
	}
	delete(c.all, last)
}

// expiring returns the callers whose certificates expire soon, have expired or were just renewed.
// Clients and operators come first, because processes also report their own certificates; then the earliest.
func (c *Callers) expiring(now time.Time) (out []*clusterv1.Caller) {
	c.mu.Lock()
	for id, one := range c.all {
		if one.forgotten(now) {
			delete(c.all, id)
		} else if soon := one.expiresSoon(now); soon || now.Sub(one.renewedAt) < callerMemory {
			out = append(out, &clusterv1.Caller{Role: id.Role.String(), Region: id.Region, Name: id.Name, NotAfterUnixMs: one.notAfter.UnixMilli(), Renewed: !soon})
		}
	}
	c.mu.Unlock()
	rank := func(c *clusterv1.Caller) int {
		if c.Role == identity.Client.String() || c.Role == identity.Operator.String() {
			return 0
		}
		return 1
	}
	slices.SortFunc(out, func(a, b *clusterv1.Caller) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.NotAfterUnixMs, b.NotAfterUnixMs), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Region, b.Region), cmp.Compare(a.Role, b.Role))
	})
	return out[:min(len(out), maxListed)]
}

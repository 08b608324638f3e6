package progress

import (
	"sync"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Checkers counts the connected proxies that an edge's check tests. The catalog is a canary only while
// there is one. Safe for concurrent use.
type Checkers struct {
	catalog *catalog.Client

	mu    sync.Mutex
	count int
}

// NewCheckers returns a count that begins with the proxies that are always there.
func NewCheckers(c *catalog.Client, count int) *Checkers {
	c.SetChecking(count > 0)
	return &Checkers{catalog: c, count: count}
}

// Add changes the count. A nil Checkers counts nothing.
func (c *Checkers) Add(delta int) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count += delta
	c.catalog.SetChecking(c.count > 0) // it does not block
}

// Leave is Add(-1) for a proxy that may have been the only one with some rows. Their trials begin anew,
// and the catalog checks at once.
func (c *Checkers) Leave() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count--
	c.catalog.SetChecking(false)
	c.catalog.SetChecking(c.count > 0)
}

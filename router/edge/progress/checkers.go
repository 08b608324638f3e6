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

// NewCheckers returns a count of zero.
func NewCheckers(c *catalog.Client) *Checkers {
	c.SetChecking(false)
	return &Checkers{catalog: c}
}

// Add changes the count. A nil Checkers counts nothing: its edge always has a proxy to test.
func (c *Checkers) Add(delta int) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count += delta
	c.catalog.SetChecking(c.count > 0) // it does not block
}

package progress

import (
	"sync"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Checkers counts the connected proxies that an edge's check tests. The catalog is a canary only while
// there is one. Safe for concurrent use.
type Checkers struct {
	catalog *catalog.Client

	mu          sync.Mutex
	count       int
	suspensions int
}

// NewCheckers returns a count of zero.
func NewCheckers(c *catalog.Client) *Checkers {
	c.SetChecking(false)
	return &Checkers{catalog: c}
}

// Add changes the count. A nil Checkers counts nothing: its edge always has a proxy to test.
func (c *Checkers) Add(delta int) { c.change(delta, 0) }

// Suspend makes the catalog no canary until resume is called, whatever the count is. A router then takes
// the proxy for lost, and not for one that has only failed a check. c may be nil.
func (c *Checkers) Suspend() (resume func()) {
	c.change(0, 1)
	return func() { c.change(0, -1) }
}

func (c *Checkers) change(count, suspensions int) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count += count
	c.suspensions += suspensions
	c.catalog.SetChecking(c.count > 0 && c.suspensions == 0) // it does not block
}

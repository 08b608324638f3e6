package store

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// MaxWhole is the size in bytes up to which a node applies an answer in one transaction.
const MaxWhole = 32 << 20

// Collector decides when the pages of one answer are applied, so that readers see no part of a
// changeset.
//
// A changeset from the log and a set of owned rows are whole by themselves. Shared rows are not:
// they come by table and key, and only in their latest version. So from the first page with shared
// rows on, the collector keeps the pages, and applies them together with the last one. If the
// answer breaks off, they are dropped. Not safe for concurrent use.
type Collector struct {
	Into  Receiver
	Limit int // bytes of pages to keep, normally MaxWhole; beyond it, pages are applied one by one

	pages []Page
	size  int // of all pages that were kept
}

// Add takes the next page. Last says that it ends the answer.
func (c *Collector) Add(ctx context.Context, p Page, last bool) error {
	c.pages = append(c.pages, p)
	if c.size > 0 || len(p.Shared) > 0 || p.Covered != nil {
		if c.size += p.size(); c.size <= c.Limit && !last {
			return nil
		}
	}
	if c.size <= c.Limit {
		pages := c.pages
		c.pages = nil
		return c.Into.Take(ctx, pages...)
	}
	// The answer is too large to appear at once. Applying all kept pages now would take seconds, and
	// the peer ends an answer that nobody reads. So each call applies two pages, and the last call all.
	for n := 0; len(c.pages) > 0 && (n < 2 || last); n++ {
		next := c.pages[0]
		c.pages[0] = Page{} // frees its memory
		c.pages = c.pages[1:]
		if err := c.Into.Take(ctx, next); err != nil {
			return err
		}
	}
	return nil
}

// size returns about how many bytes p has; at least one.
func (p Page) size() int {
	size := 1 + len(p.Kept)*len(record.Hash{})
	add := func(records []record.Record) {
		for _, r := range records {
			size += len(r.Key) + len(r.Cells) + 64
		}
	}
	for _, c := range p.Shared {
		add(c.Records)
	}
	for _, c := range p.Log {
		size += 64
		add(c.Records)
	}
	for _, s := range p.Sets {
		size += 64
		add(s.Records)
	}
	return size
}

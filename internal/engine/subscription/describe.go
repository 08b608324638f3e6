package subscription

import (
	"context"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

const (
	maxDescriptions  = 512     // queries that are cached
	maxDescribedText = 4 << 10 // bytes; longer queries are not cached
)

// descriptions caches SQLite's descriptions of queries. Thousands of clients may watch the
// same query with different parameters, and all of them return after a restart.
type descriptions struct {
	db *sqlite.DB

	mu     sync.Mutex
	schema int64 // schema version of known
	known  map[string]sqlite.Description
}

// describe returns the description of a query. It must not be modified.
func (d *descriptions) describe(ctx context.Context, sql string) (sqlite.Description, error) {
	schema := d.db.SchemaVersion()
	d.mu.Lock()
	if d.known == nil || d.schema != schema || len(d.known) >= maxDescriptions {
		d.schema, d.known = schema, map[string]sqlite.Description{}
	}
	out, ok := d.known[sql]
	d.mu.Unlock()
	if ok {
		return out, nil
	}
	out, err := d.db.Describe(ctx, query(sql, nil))
	if err != nil || len(sql) > maxDescribedText {
		return out, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.schema == schema { // it belongs to this schema version, or to the next one, of which SchemaVersion tells after the commit
		d.known[sql] = out
	}
	return out, nil
}

package corrosion

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// listen opens a new stream. It never resumes one with from=: the sweep after each connection
// finds what happened meanwhile, and also what Corrosion has missed.
//
// Corrosion parses the SQL of a subscription itself. It refuses some names and conditions, overlooks
// changes of a column in quotes, and fails at text that is not UTF-8. Then listen reads the keys
// of all changed rows instead, which only costs reads.
func (a *Agent) listen(ctx context.Context, t *table, b *backlog) error {
	if sql := subscriptionSQL(t); sql != "" {
		err := a.subscribe(ctx, sql, t.keys, b)
		_, refused := errors.AsType[*refusal](err)
		if _, failed := errors.AsType[lineError](err); !refused && !failed {
			return err
		}
	}
	return a.readUpdates(ctx, t, b)
}

var plainName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// subscriptionSQL returns the SELECT of a table, or nothing if a name needs quotes.
func subscriptionSQL(t *table) string {
	for _, name := range append([]string{t.definition.name}, t.columns...) {
		if !plainName.MatchString(name) {
			return ""
		}
	}
	sql := "SELECT " + strings.Join(t.columns, ", ") + " FROM " + t.definition.name
	if t.filter != "" {
		sql += " WHERE " + t.filter
	}
	return sql
}

// readUpdates reads the keys of a table's changed rows from /v1/updates.
func (a *Agent) readUpdates(ctx context.Context, t *table, b *backlog) error {
	body, err := a.post(ctx, "updates/"+url.PathEscape(t.definition.name), nil)
	if err != nil {
		return err
	}
	defer body.Close()
	b.connected()
	for d := newDecoder(body); ; {
		l, err := d.next()
		switch {
		case err != nil:
			return fmt.Errorf("updates: %w", err)
		case l.kind != upsertLine && l.kind != deletedLine:
		case len(l.cells) != t.keys:
			return fmt.Errorf("updates: a key has %d values, want %d", len(l.cells), t.keys)
		default:
			b.mark(keyOf(l.cells), l.kind == deletedLine)
		}
	}
}

// subscribe reads one subscription, whose first columns are the key.
func (a *Agent) subscribe(ctx context.Context, sql string, keys int, b *backlog) error {
	body, err := a.post(ctx, "subscriptions", appendStatement(nil, sqlOf(sql)))
	if err != nil {
		return err
	}
	defer body.Close()
	known := map[uint64]key{} // by row id, because an update may change the key
	last := uint64(0)
	for d := newDecoder(body); ; {
		l, err := d.next()
		switch {
		case err != nil:
			return fmt.Errorf("subscription: %w", err)
		case l.kind == otherLine:
			continue
		case l.kind == endLine:
			last = l.change
			b.connected()
			continue
		case len(l.cells) < keys:
			return fmt.Errorf("subscription: a row has %d values, fewer than its primary key has columns", len(l.cells))
		}
		k := keyOf(l.cells[:keys])
		if l.kind == rowLine {
			known[l.row] = k
			continue
		}
		if l.change > last+1 { // changes were skipped
			b.askSweep()
		}
		last = l.change
		if old, ok := known[l.row]; ok && old != k {
			b.mark(old, true)
		}
		known[l.row] = k
		if l.kind == deletedLine {
			delete(known, l.row)
		}
		b.mark(k, l.kind == deletedLine)
	}
}

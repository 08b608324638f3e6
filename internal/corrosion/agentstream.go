package corrosion

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// listen opens a new subscription. It never resumes one with from=: the sweep after
// each connection finds what happened meanwhile, and also what Corrosion has missed.
func (a *Agent) listen(ctx context.Context, t *table, b *backlog) error {
	var err error
	for _, sql := range subscriptionSQL(t) {
		err = a.subscribe(ctx, sql, t.keys, b)
		if _, refused := errors.AsType[*refusal](err); !refused {
			break
		}
	}
	return err
}

var plainName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// subscriptionSQL returns the statements to try. Corrosion parses them itself: it does
// not find a quoted table, may not notice changes of a quoted column, and refuses some
// conditions. The last statement also serves columns whose names are keywords. It has
// no filter, which only costs reads.
func subscriptionSQL(t *table) []string {
	spell := func(name string) string {
		if plainName.MatchString(name) {
			return name
		}
		return schema.Quote(name)
	}
	var plain, quoted []string
	for _, c := range t.columns {
		plain = append(plain, spell(c))
		if t.definition.column(c).quoted {
			quoted = append(quoted, schema.Quote(c))
		} else {
			quoted = append(quoted, spell(c))
		}
	}
	from := " FROM " + spell(t.definition.name)
	first := "SELECT " + strings.Join(plain, ", ") + from
	if t.filter != "" {
		first += " WHERE " + t.filter
	}
	if last := "SELECT " + strings.Join(quoted, ", ") + from; last != first {
		return []string{first, last}
	}
	return []string{first}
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
			return fmt.Errorf("subscription: a row has %d cells, fewer than its key", len(l.cells))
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

package subscription

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// errTooWide says that changes affect too many rows to check them by key.
var errTooWide = errors.New("too many rows to check")

// maxParameters is SQLite's limit for one statement.
const maxParameters = 32766

// scope has the keys of the rows to check, for each relation. It maps their identityOf to their values.
type scope []map[string][]record.Value

// compareRows runs the query for the marked rows only, and compares that part of the result with the
// known rows. It changes nothing if it returns errTooWide.
func (c *comparison) compareRows(ctx context.Context, marks map[mark]struct{}) error {
	keys, err := c.scopeOf(ctx, marks)
	if err != nil {
		return err
	}
	rows, err := c.readScope(ctx, keys)
	if err != nil {
		return err
	}
	gone := c.removeScope(keys)
	c.number(rows)
	for _, r := range rows {
		delete(gone, r.identity)
	}
	c.compare(slices.Collect(maps.Keys(gone)), rows)
	return nil
}

// scopeOf turns marks into keys.
func (c *comparison) scopeOf(ctx context.Context, marks map[mark]struct{}) (scope, error) {
	keys := make(scope, len(c.plan.rows.keys))
	for i := range keys {
		keys[i] = map[string][]record.Value{}
	}
	add := func(relation int, key []record.Value) error {
		keys[relation][identityOf(key)] = key
		if len(keys[relation]) > maxKeys(len(c.rows)) || len(key) != len(c.plan.rows.keys[relation]) { // the schema may have changed
			return errTooWide
		}
		return nil
	}
	lookups := map[*rule][]byte{} // the encoded values of all marks of a rule
	for m := range marks {
		if m.rule.lookup != nil {
			lookups[m.rule] = append(lookups[m.rule], m.values...)
			continue
		}
		key, err := record.Key(m.values).Columns()
		if err != nil {
			return nil, err
		}
		if err := add(m.rule.relation, key); err != nil {
			return nil, err
		}
	}
	for r, values := range lookups {
		if err := c.lookUp(ctx, r.lookup, values, func(key store.Row) error { return add(r.relation, key) }); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// lookUp calls found with the key of each row that has one of the encoded lists of values.
func (c *comparison) lookUp(ctx context.Context, l *lookup, values []byte, found func(store.Row) error) error {
	args, err := readArgs(values)
	if err != nil {
		return err
	}
	return c.query(ctx, l.sql(len(args)/len(l.columns)), args, func(_ []string, key store.Row) error {
		if key == nil {
			return nil
		}
		return found(key)
	})
}

// readScope returns the rows of the result that come from the rows in a scope, each once.
func (c *comparison) readScope(ctx context.Context, keys scope) (out []resultRow, err error) {
	for relation, own := range keys {
		if len(own) == 0 {
			continue
		}
		args := slices.Clone(c.plan.args)
		for _, key := range own {
			args = append(args, key...)
		}
		rows, err := c.run(ctx, c.plan.rows.sql(relation, len(own)), args)
		if err != nil {
			return nil, err
		}
		out = append(out, slices.DeleteFunc(rows, keys[:relation].has)...)
	}
	return out, nil
}

// has reports whether a row of the result comes from a row in the scope.
func (s scope) has(r resultRow) bool {
	for relation, own := range s {
		if own[r.keys[relation].key] != nil {
			return true
		}
	}
	return false
}

// removeScope returns the identities of the known rows that come from the rows in a scope, and removes
// their origins.
func (c *comparison) removeScope(keys scope) map[string]bool {
	removed := map[string]bool{}
	for relation, own := range keys {
		for key := range own {
			if c.origins != nil {
				c.origins.removeAll(relation, key, removed)
			} else if c.rows[key] != nil { // the key is the identity
				removed[key] = true
			}
		}
	}
	return removed
}

package corrosiontest

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// change is a written row, with its key before and after as lists of literals.
type change struct{ table, oldKey, newKey string }

// announce processes the rows that the last transaction has changed. Local says that a client
// of this agent has written them.
func (a *Agent) announce(local bool) error {
	_, changed, err := a.run("SELECT name, old, new FROM __corro_changed ORDER BY n")
	if err != nil || len(changed) == 0 {
		return err
	}
	if local {
		a.version++
		_, _, err = a.run(raiseVersion, record.Of(a.actor[:]), record.Int(a.version))
	}
	for _, r := range changed {
		c := change{r[0].Data, r[1].Data, r[2].Data}
		if local && a.cfg.clustered {
			err = cmp.Or(err, a.advance(rowID{c.table, c.oldKey}), a.advance(rowID{c.table, c.newKey}))
		}
		if !a.missing {
			a.pending = append(a.pending, c)
		}
	}
	if !a.cfg.Lag {
		err = cmp.Or(err, a.tick())
	}
	return cmp.Or(err, a.db.Script("DELETE FROM __corro_changed"))
}

// Tick tells the streams of an agent with [Config.Lag] what has changed since the last tick.
func (a *Agent) Tick() {
	a.t.Helper()
	a.locked(func() { a.must(a.tick()) })
}

func (a *Agent) tick() (err error) {
	for _, c := range a.pending {
		for sql, s := range a.subscriptions {
			if s.table != c.table {
				continue
			} else if s.sql == "" {
				err = cmp.Or(err, a.notify(s, c))
				continue
			}
			_, now, err := a.run(fmt.Sprintf("%s AND (%s) = (%s)", s.sql, strings.Join(a.keys[s.table], ", "), c.newKey))
			if err != nil { // a column is gone: the subscription falls silent
				delete(a.subscriptions, sql)
				continue
			}
			s.apply(c.oldKey, c.newKey, now)
		}
	}
	close(a.changed)
	a.pending, a.changed = nil, make(chan struct{})
	return err
}

// notify adds the keys of a change to a stream of /v1/updates.
func (a *Agent) notify(s *subscription, c change) error {
	for _, key := range []string{c.oldKey, c.newKey} {
		_, rows, err := a.run("SELECT iif(EXISTS (SELECT 1 FROM " + a.where(rowID{c.table, key}) + "), 'update', 'delete'), " + key)
		if err != nil {
			return err
		}
		s.changes = append(s.changes, fmt.Appendf(nil, "{\"notify\":[%q,%s]}\n", rows[0][0].Data, jsonvalue.AppendRow(nil, rows[0][1:])))
		if c.oldKey == c.newKey {
			break
		}
	}
	return nil
}

// serveUpdates streams the keys of a table's changed rows. That is a subscription without SQL.
func (a *Agent) serveUpdates(w http.ResponseWriter, r *http.Request) {
	var s *subscription
	table := r.PathValue("table")
	a.locked(func() {
		if a.keys[table] != nil {
			s = cmp.Or(a.subscriptions[table], &subscription{table: table})
			a.subscriptions[table] = s
		}
	})
	if s == nil {
		refuse(w, http.StatusBadRequest, errors.New("table not found in schema: "+table))
		return
	}
	a.stream(w, r, s)
}

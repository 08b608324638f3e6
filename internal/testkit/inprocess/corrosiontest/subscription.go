package corrosiontest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// subscription has its own copy of a query's result, and the changes of that copy.
type subscription struct {
	id, table string
	sql       string // returns the key as literals, and then the cells; ends in a condition. Empty for /v1/updates
	list      string // of the SELECT, as the client wrote it
	columns   []string
	rows      map[string]row // by key
	lastRow   int
	changes   [][]byte // lines; change n is at n-1
}

type row struct {
	id    int
	cells []record.Value
}

var (
	plainSelect = regexp.MustCompile(`(?s)^SELECT (.+?) FROM (\S+)(?: WHERE (.+))?$`)
	inTable     = regexp.MustCompile(`(?i)\bIN\s+\w`)
)

// subscribe returns the subscription of a query, which it creates if necessary. Like the
// agent, it finds no table whose name is in quotes, and does not support "IN table".
func (a *Agent) subscribe(sql string) (*subscription, error) {
	if s := a.subscriptions[sql]; s != nil {
		return s, nil
	}
	parts := plainSelect.FindStringSubmatch(sql)
	if parts == nil || inTable.MatchString(sql) {
		return nil, errors.New("unsupported statement")
	}
	key := a.keys[parts[2]]
	if key == nil {
		return nil, fmt.Errorf("table not found in schema: %s", parts[2])
	}
	s := &subscription{id: uuid.New().String(), table: parts[2], list: parts[1], rows: map[string]row{}}
	s.sql = fmt.Sprintf("SELECT %s, %s FROM %s WHERE (%s)", keySQL("", key), parts[1], s.table, cmp.Or(parts[3], "1"))
	columns, rows, err := a.run(s.sql)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		s.lastRow++
		s.rows[r[0].Data] = row{s.lastRow, r[1:]}
	}
	s.columns, a.subscriptions[sql] = columns[1:], s
	return s, nil
}

// apply records the change of the row that had oldKey. Now is the result of the query for
// newKey. A row keeps its id if its key changes.
func (s *subscription) apply(oldKey, newKey string, now [][]record.Value) {
	r, known := s.rows[oldKey]
	delete(s.rows, oldKey)
	kind := "delete"
	switch {
	case len(now) == 0 && !known:
		return
	case len(now) == 0:
	case known && s.looksEqual(r.cells, now[0][1:]):
		s.rows[newKey] = r
		return
	case known:
		kind, r.cells = "update", now[0][1:]
		s.rows[newKey] = r
	default:
		s.lastRow++
		kind, r = "insert", row{s.lastRow, now[0][1:]}
		s.rows[newKey] = r
	}
	if !isUTF8(r.cells) {
		s.changes = append(s.changes, errorLine(errNotUTF8))
		return
	}
	cells := jsonvalue.AppendRow(nil, r.cells)
	s.changes = append(s.changes, fmt.Appendf(nil, "{\"change\":[%q,%d,%s,%d]}\n", kind, r.id, cells, len(s.changes)+1))
}

// looksEqual compares cells. Like the agent, it overlooks a column that the query names in quotes.
func (s *subscription) looksEqual(a, b []record.Value) bool {
	for i, name := range s.columns {
		if !a[i].Equal(b[i]) && !strings.Contains(s.list, `"`+name+`"`) {
			return false
		}
	}
	return true
}

func (s *subscription) snapshot() []byte {
	out := columnsLine(s.columns)
	for _, r := range slices.SortedFunc(maps.Values(s.rows), func(a, b row) int { return a.id - b.id }) {
		if !isUTF8(r.cells) {
			return append(out, errorLine(errNotUTF8)...)
		}
		out = appendRowLine(out, r.id, r.cells)
	}
	return fmt.Appendf(out, "{\"eoq\":{\"time\":2.2e-6,\"change_id\":%d}}\n", len(s.changes))
}

func (a *Agent) serveSubscription(w http.ResponseWriter, r *http.Request, query statement) {
	var s *subscription
	err := errors.New("there is no subscription to resume")
	a.locked(func() {
		if a.subscriptions[query.sql] != nil || !r.URL.Query().Has("from") {
			s, err = a.subscribe(query.sql)
		}
	})
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.stream(w, r, s)
}

func (a *Agent) serveKnownSubscription(w http.ResponseWriter, r *http.Request) {
	var found *subscription
	a.locked(func() {
		for _, s := range a.subscriptions {
			if s.id == r.PathValue("id") {
				found = s
			}
		}
	})
	if found == nil {
		refuse(w, http.StatusNotFound, errors.New("there is no subscription with this id"))
		return
	}
	a.stream(w, r, found)
}

// stream sends the rows, or the changes after from=, and then each change. It sends
// nothing while from= is in the future.
func (a *Agent) stream(w http.ResponseWriter, r *http.Request, s *subscription) {
	sent, _ := strconv.Atoi(r.URL.Query().Get("from"))
	var out []byte
	var number int
	a.locked(func() {
		a.streams++
		number = a.streams
		if sent <= 0 {
			sent = len(s.changes)
			if r.URL.Query().Get("skip_rows") != "true" && s.sql != "" {
				out = s.snapshot()
			}
		}
	})
	w.Header().Set("corro-query-id", s.id)
	for {
		var changed <-chan struct{}
		a.locked(func() {
			for changed = a.changed; sent < len(s.changes) && number > a.silenced; sent++ {
				out = append(out, s.changes[sent]...)
			}
		})
		_, err := w.Write(out)
		out = nil
		if errors.Join(err, http.NewResponseController(w).Flush()) != nil {
			return
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

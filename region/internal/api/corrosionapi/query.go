package corrosionapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// queries runs one SELECT. Its rows wait in a spool, so that a client that reads slowly occupies no
// connection to the database. What the spool cannot hold is sent at once.
func (h *Handler) queries(w http.ResponseWriter, r *http.Request) {
	stmt, ok := h.statement(w, r)
	if !ok {
		return
	}
	limit, err := secondsParameter(r, "timeout", 0)
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	if !h.waitAfter(w, r) {
		return
	}
	start := time.Now()
	var out *stream // nil until the statement has compiled
	sp := h.unread.Open()
	defer sp.Close()
	rows, n := sp.NewRows(), uint64(0)
	send := func() error {
		defer func() { rows = sp.NewRows() }()
		return rows.Each(func(row []record.Value) error {
			n++
			return out.row(n, row)
		})
	}
	begin := func(columns []string) error {
		out = h.beginStream(w)
		out.columns(columns)
		out.flush()
		return out.err
	}
	_, err = h.DB.Query(r.Context(), sqlite.Query{SQL: stmt.sql, Args: stmt.args, Timeout: limit, Begin: begin}, func(_ []string, row store.Row) error {
		if row == nil {
			return nil
		}
		// A huge row would stay in memory while it is sent, so only the few connections may have one.
		if before := rows.Size(); rows.Add(row) != nil || rows.Size()-before > 2*record.MaxRow {
			return send()
		}
		return nil
	})
	err = cmp.Or(send(), err)
	var count *sqlite.ParametersError
	switch {
	case errors.As(err, &count):
		writeError(w, http.StatusInternalServerError, fmt.Errorf("wrong number of parameters passed to query: got %d, needed %d", count.Given, count.Want))
	case out == nil:
		writeError(w, queryStatus(err), corrosionError(err))
	case out.err != nil:
		h.abort(r, out)
	case err != nil:
		out.line(errorLine(corrosionError(err)))
		out.flush()
	default:
		out.line(append(jsonvalue.AppendReal([]byte(`{"eoq":{"time":`), time.Since(start).Seconds()), "}}\n"...))
		out.flush()
	}
}

// statement reads a body with one statement. If it is invalid, statement writes the
// error response and returns false.
func (h *Handler) statement(w http.ResponseWriter, r *http.Request) (statement, bool) {
	raw, ok := h.body(w, r)
	if !ok {
		return statement{}, false
	}
	s, err := parseStatement(raw)
	switch {
	case errors.As(err, new(*parameterError)):
		writeError(w, http.StatusInternalServerError, err)
	case err != nil:
		writeText(w, http.StatusUnprocessableEntity, "Failed to deserialize the JSON body into the target type: "+err.Error())
	}
	return s, err == nil
}

// queryStatus returns the HTTP status for a failed query: 400 for errors of the
// statement, and 500 if the database was busy or closed.
func queryStatus(err error) int {
	if errors.Is(err, store.ErrClosed) || errors.As(err, new(*sqlite.LimitError)) {
		return http.StatusInternalServerError
	}
	return http.StatusBadRequest
}

// privateName matches Corrosion's internal tables and functions. Clients use them to
// find out whether a write has arrived.
var privateName = regexp.MustCompile(`no such (table|function): (main\.)?(crsql_|__corro_|\S+__crsql_)`)

// corrosionError rewords an error so that Corrosion's clients recognize it.
func corrosionError(err error) error {
	text := strings.TrimPrefix(err.Error(), "query: ")
	var limit *sqlite.LimitError
	switch {
	case errors.As(err, &limit) && limit.What == "time":
		return fmt.Errorf("interrupted: %s", text)
	case privateName.MatchString(text):
		return fmt.Errorf("%s: Firebreak does not have Corrosion's internal tables and functions; to read your own write, add ?after=ACTOR_ID:VERSION from the write's response to /v1/queries", text)
	case strings.Contains(text, "statement writes"), strings.Contains(text, "is not allowed here"):
		return fmt.Errorf("statement is not readonly: %s", text)
	}
	return errors.New(text)
}

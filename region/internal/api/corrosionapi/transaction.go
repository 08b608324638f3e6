package corrosionapi

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
	"github.com/firebreak-dev/firebreak/region/actor"
)

// maxTimeout limits the timeouts that clients request.
const maxTimeout = time.Hour

// secondsParameter reads a query parameter as a duration in seconds. It returns `other`
// if the parameter is missing.
func secondsParameter(r *http.Request, name string, other time.Duration) (time.Duration, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return other, nil
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !(n >= 0) { // the negated comparison is also true for NaN
		return 0, fmt.Errorf("%s %q is not a valid number of seconds", name, text)
	}
	return time.Duration(min(n, maxTimeout.Seconds()) * float64(time.Second)), nil
}

// transactions runs statements in one transaction.
func (h *Handler) transactions(w http.ResponseWriter, r *http.Request) {
	raw, ok := h.body(w, r)
	if !ok {
		return
	}
	limit, err := secondsParameter(r, "timeout", 0)
	if err != nil {
		writeText(w, http.StatusBadRequest, err.Error())
		return
	}
	list, ok := jsonvalue.Split(nil, raw)
	if !ok {
		writeText(w, http.StatusUnprocessableEntity, "Failed to deserialize the JSON body into the target type: expected a sequence of statements")
		return
	}
	if len(list) == 0 {
		h.writeFailed(w, http.StatusBadRequest, errors.New("at least 1 statement is required"), 0)
		return
	}
	stmts := make([]sqlite.Statement, len(list))
	args := 0 // a statement with named arguments may have more than the body
	for i, raw := range list {
		s, err := parseStatement(raw)
		args += len(s.args)
		switch {
		case args > maxValues:
			writeText(w, http.StatusRequestEntityTooLarge, fmt.Sprintf("the statements have over %d parameters: split the request", maxValues))
			return
		case errors.As(err, new(*parameterError)):
			h.writeFailed(w, http.StatusInternalServerError, err, 0)
			return
		case err != nil:
			writeText(w, http.StatusUnprocessableEntity, fmt.Sprintf("Failed to deserialize the JSON body into the target type: [%d]: %v", i, err))
			return
		}
		stmts[i] = sqlite.Statement{SQL: s.sql, Args: s.args}
	}
	start := time.Now()
	// If the client disconnects before the commit, the transaction is rolled back.
	results, commit, err := h.DB.Exec(r.Context(), sqlite.Request{Statements: stmts, LocalTables: true, Timeout: limit})
	took := time.Since(start)
	switch {
	case errors.As(err, new(*store.NotBegunError)), errors.Is(err, throttle.ErrFull):
		h.writeFailed(w, http.StatusServiceUnavailable, err, took)
	case err != nil:
		h.writeFailed(w, http.StatusInternalServerError, err, took)
	default:
		h.writeCommitted(w, results, commit, took)
	}
}

// writeCommitted responds to a committed transaction.
func (h *Handler) writeCommitted(w http.ResponseWriter, results []sqlite.Affected, commit store.Commit, took time.Duration) {
	b := jsonvalue.AppendList([]byte(`{"results":`), results, func(b []byte, res sqlite.Affected) []byte {
		b = append(strconv.AppendInt(append(b, `{"rows_affected":`...), res.Rows, 10), `,"time":`...)
		return append(jsonvalue.AppendReal(b, res.Time.Seconds()), '}')
	})
	b = jsonvalue.AppendReal(append(b, `,"time":`...), took.Seconds())
	b = append(b, `,"version":`...)
	writer := h.DB.Incarnation()
	if commit.Point.Sequence > 0 {
		writer = commit.Point.Incarnation
		b = strconv.AppendUint(b, uint64(commit.Point.Sequence), 10)
	} else {
		b = append(b, "null"...)
		if len(commit.Standing) > 0 {
			// The client waits for these versions, as there is no new one.
			var there []string
			for _, p := range commit.Standing {
				there = append(there, actor.Write{Actor: actor.Of(p.Incarnation), Version: p.Sequence}.String())
			}
			w.Header().Set(standingHeader, strings.Join(there[:min(len(there), maxStanding)], ", "))
		}
	}
	b = append(b, fmt.Sprintf(`,"actor_id":"%v"}`, actor.Of(writer))...)
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(b)
}

// standingHeader is sent if a transaction changed nothing. It lists the changesets that
// wrote the unchanged rows.
const (
	standingHeader = "Firebreak-Standing"
	maxStanding    = 64
)

// writeFailed responds to a transaction that was rolled back.
func (h *Handler) writeFailed(w http.ResponseWriter, status int, err error, took time.Duration) {
	text := strings.TrimPrefix(err.Error(), "exec: ")
	b := append(errorObject(text), `],"time":`...)
	b = jsonvalue.AppendReal(append([]byte(`{"results":[`), b...), took.Seconds())
	b = append(b, fmt.Sprintf(`,"version":null,"actor_id":"%v"}`, actor.Of(h.DB.Incarnation()))...)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(b)
}

package corrosionapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
	"uuid"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// startAt tells where a client wants to start a subscription.
type startAt struct {
	from     uint64 // the last change that the client has received; 0 means none
	skipRows bool   // send only changes from now on, without columns, rows and end of query
}

func parseStart(r *http.Request) (startAt, error) {
	var p startAt
	q := r.URL.Query()
	var err error
	if text := q.Get("from"); text != "" {
		if p.from, err = strconv.ParseUint(text, 10, 64); err != nil {
			return p, fmt.Errorf("from %q is not a valid change id", text)
		}
	}
	if text := q.Get("skip_rows"); text != "" {
		if p.skipRows, err = strconv.ParseBool(text); err != nil {
			return p, fmt.Errorf("skip_rows %q is neither true nor false", text)
		}
	}
	return p, nil
}

// subscribe streams the rows of a query and then its changes.
func (h *Handler) subscribe(w http.ResponseWriter, r *http.Request) {
	stmt, ok := h.statement(w, r)
	if !ok {
		return
	}
	at, err := parseStart(r)
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	if !h.waitAfter(w, r) {
		return
	}
	open := h.Live.Open
	if at.from > 0 {
		open = h.Live.OpenExisting
	}
	watch, err := open(r.Context(), stmt.sql, stmt.args)
	switch {
	case errors.Is(err, subscription.ErrUnknown):
		writeError(w, http.StatusBadRequest, errors.New("a `from` query param was supplied, but no existing subscription found"))
	case err != nil:
		writeError(w, watchStatus(err), corrosionError(err))
	default:
		h.serve(w, r, watch, at)
	}
}

// resume streams an existing subscription.
func (h *Handler) resume(w http.ResponseWriter, r *http.Request) {
	id, err := uuid.Parse(r.PathValue("id"))
	if err != nil {
		writeText(w, http.StatusBadRequest, fmt.Sprintf("Invalid URL: Cannot parse `id` with value `%s`: %v", r.PathValue("id"), err))
		return
	}
	at, err := parseStart(r)
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	if !h.waitAfter(w, r) {
		return
	}
	watch, err := h.Live.Find(r.Context(), id)
	switch {
	case errors.Is(err, subscription.ErrUnknown):
		writeError(w, http.StatusNotFound, fmt.Errorf("could not find subscription with id %v", id))
	case err != nil:
		writeError(w, watchStatus(err), err)
	default:
		h.serve(w, r, watch, at)
	}
}

func watchStatus(err error) int {
	switch {
	case errors.As(err, new(*subscription.RefusedError)):
		return http.StatusBadRequest
	case errors.Is(err, subscription.ErrFuture), errors.Is(err, subscription.ErrBehind), errors.Is(err, subscription.ErrUnknown):
		return http.StatusNotFound
	case errors.Is(err, subscription.ErrStopping), errors.Is(err, store.ErrClosed), errors.Is(err, subscription.ErrTooMany), errors.Is(err, subscription.ErrLost):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// serve streams a watch until the client disconnects. If anything else ends the watch,
// serve aborts the response, so that the client reconnects.
func (h *Handler) serve(w http.ResponseWriter, r *http.Request, watch *subscription.Watch, at startAt) {
	defer watch.Release()
	ctx := r.Context()
	last := at.from
	switch {
	case at.from > 0:
		if err := watch.Check(ctx, at.from); err != nil {
			writeError(w, watchStatus(err), err)
			return
		}
	case at.skipRows: // taken before the headers are sent, so that a client misses no change after them
		snap, err := watch.Snapshot(ctx)
		if err != nil {
			writeError(w, watchStatus(err), err)
			return
		}
		last = snap.Change
		snap.Close()
	}
	w.Header().Set("Corro-Query-Id", watch.ID().String())
	w.Header().Set("Corro-Query-Hash", watch.Hash())
	if tables := watch.RerunTables(); len(tables) > 0 {
		w.Header().Set("Firebreak-Rerun-Tables", strings.Join(tables, ", "))
	}
	out := h.beginStream(w)
	out.flush()
	if at.from == 0 && !at.skipRows {
		start := time.Now()
		snap, err := watch.Snapshot(ctx)
		if err == nil {
			last = snap.Change
			err = writeRows(out, watch.Columns(), snap, start)
			snap.Close()
		}
		if err != nil {
			h.endStream(out, err)
		}
	}
	out.buf = nil // release the large buffer: the stream may be idle for long
	for out.err == nil {
		changes, err := watch.Next(ctx, last)
		if err != nil {
			h.endStream(out, err)
		}
		for _, c := range changes {
			out.change(c)
			last = c.ID
		}
		out.flush()
	}
	h.abort(r, out)
}

// abort ends a response that the client does not read or has left.
func (h *Handler) abort(r *http.Request, out *stream) {
	if errors.Is(out.err, os.ErrDeadlineExceeded) {
		h.Logger.Info("disconnected a subscriber that stopped reading", "path", r.URL.Path, "client", r.RemoteAddr, "after", h.Stall)
	}
	panic(http.ErrAbortHandler)
}

// writeRows writes the rows of a snapshot. It returns errors of reading; errors of
// writing are in out.err.
func writeRows(out *stream, columns []string, snap *subscription.Snapshot, start time.Time) error {
	out.columns(columns)
	for {
		rows, err := snap.Next()
		if err != nil {
			return err
		}
		if len(rows) == 0 {
			break
		}
		for _, row := range rows {
			if out.row(row.ID, row.Cells) != nil {
				return nil
			}
		}
	}
	b := jsonvalue.AppendReal([]byte(`{"eoq":{"time":`), time.Since(start).Seconds())
	out.line(append(strconv.AppendUint(append(b, `,"change_id":`...), snap.Change, 10), "}}\n"...))
	out.flush()
	return nil
}

func (s *stream) change(c subscription.Change) {
	b := append([]byte(`{"change":["`), c.Kind.String()...)
	b = strconv.AppendUint(append(b, `",`...), c.Row.ID, 10)
	b = jsonvalue.AppendRow(append(b, ','), c.Row.Cells)
	s.line(append(strconv.AppendUint(append(b, ','), c.ID, 10), "]}\n"...))
}

// endStream aborts a response whose watch has failed. If the client cannot resume the
// watch, it first sends the error.
func (h *Handler) endStream(out *stream, err error) {
	mayResume := errors.Is(err, subscription.ErrStopping) || errors.Is(err, subscription.ErrBehind) || errors.Is(err, subscription.ErrLost) || errors.Is(err, context.Canceled)
	if !mayResume {
		out.line(errorLine(err))
		out.flush()
		h.Logger.Warn("subscription closed", "err", err)
	}
	panic(http.ErrAbortHandler)
}

// updates streams the keys of a table's changed rows.
func (h *Handler) updates(w http.ResponseWriter, r *http.Request) {
	u, err := h.Live.Updates(r.Context(), r.PathValue("table"))
	if err != nil {
		writeError(w, watchStatus(err), err)
		return
	}
	defer u.Close()
	w.Header().Set("Corro-Query-Id", uuid.New().String())
	out := h.beginStream(w)
	out.flush()
	for out.err == nil {
		changes, err := u.Next(r.Context())
		if err != nil {
			h.endStream(out, err)
		}
		for _, c := range changes {
			kind := "update"
			if c.Gone {
				kind = "delete"
			}
			out.line(append(jsonvalue.AppendRow([]byte(`{"notify":["`+kind+`",`), c.Key), "]}\n"...))
		}
		out.flush()
	}
	h.abort(r, out)
}

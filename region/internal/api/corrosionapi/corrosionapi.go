// Package corrosionapi implements Corrosion's HTTP API under /v1, so that its clients work
// unchanged with a region node: transactions, queries, subscriptions, updates, table
// statistics and health. The JSON and the statuses must not change, and streams must
// have no additional fields, because clients reject what they do not know. Additions
// are optional for clients: the read barrier is a query parameter and a header.
// docs/guides/from-corrosion.md lists the differences.
package corrosionapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
	"github.com/firebreak-dev/firebreak/region/actor"
)

// Limits of a request's body.
const (
	maxBody   = 16 << 20 // bytes
	maxValues = 1_200_000
	argLevel  = 3 // of lists, at which a transaction has its arguments; the bytes of a blob are deeper
)

// defaultStall is how long a client may not read before the connection is closed.
const defaultStall = 30 * time.Second

// Node is the part of the region node that the API uses besides the database.
type Node interface {
	// Incarnation returns the start of a node that an actor id names. It waits until
	// the start is known. If the id belongs to no node of the region, the error is an
	// [actor.UnknownError].
	Incarnation(ctx context.Context, id actor.ID) (record.Incarnation, error)
	// WaitPosition waits until the node has received the changeset at p.
	WaitPosition(ctx context.Context, p record.Position) error
	// Health returns the current figures for /v1/health.
	Health(ctx context.Context) (Health, error)
}

// Health has the figures for /v1/health.
type Health struct {
	Gaps    uint64
	Members int
	P99Lag  float64 // seconds
	Queue   int
	Failed  error // why the node cannot serve; nil if it can
}

// Config configures a handler.
type Config struct {
	DB       *sqlite.DB
	Live     *subscription.Engine
	Node     Node
	Dir      string        // for results that clients have not read yet
	Token    string        // bearer token that clients must send; empty requires none
	Endpoint string        // if a request has the header x-corrosion-requested-endpoint-name, it must have this value; empty accepts any
	Stall    time.Duration // how long a client may not read before the connection is closed; zero means 30s
	Logger   *slog.Logger  // nil discards
}

// Handler serves /v1.
type Handler struct {
	Config
	mux    http.ServeMux
	unread spool.Space // for the results of queries
}

// New returns the handler.
func New(cfg Config) *Handler {
	cfg.Stall = cmp.Or(cfg.Stall, defaultStall)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	h := &Handler{Config: cfg, unread: spool.Space{Dir: cfg.Dir, Limit: 1 << 30, Memory: 64 << 10, Share: 4}}
	for _, e := range []struct {
		path, method string
		serve        http.HandlerFunc
	}{
		{"/v1/transactions", "POST", h.transactions}, {"/v1/queries", "POST", h.queries},
		{"/v1/subscriptions", "POST", h.subscribe}, {"/v1/subscriptions/{id}", "GET", h.resume},
		{"/v1/updates/{table}", "POST", h.updates}, {"/v1/table_stats", "POST", h.tableStats}, {"/v1/health", "GET", h.health},
	} {
		h.mux.HandleFunc(e.path, allowMethod(e.method, e.serve))
	}
	h.mux.HandleFunc("/v1/", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) })
	return h
}

// ServeHTTP implements [http.Handler].
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !httpd.HasToken(r, h.Token) {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	if name := r.Header.Get("X-Corrosion-Requested-Endpoint-Name"); name != "" && h.Endpoint != "" && name != h.Endpoint {
		w.WriteHeader(http.StatusMisdirectedRequest)
		return
	}
	h.mux.ServeHTTP(w, r)
}

// allowMethod refuses other methods as Corrosion does, with an empty body.
func allowMethod(method string, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != method && (r.Method != "HEAD" || method != "GET") { // a HEAD request is allowed wherever GET is
			w.Header().Set("Allow", method)
			w.WriteHeader(http.StatusMethodNotAllowed)
			return
		}
		next(w, r)
	}
}

// body reads the JSON body of a request. If it is invalid, body writes the error
// response and returns false.
func (h *Handler) body(w http.ResponseWriter, r *http.Request) (json.RawMessage, bool) {
	if !isJSON(r.Header.Get("Content-Type")) {
		writeText(w, http.StatusUnsupportedMediaType, "Expected request with `Content-Type: application/json`")
		return nil, false
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(h.Stall))
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	raw = bytes.TrimPrefix(raw, []byte("\ufeff")) // byte order mark of files saved on Windows
	switch {
	case errors.Is(err, httpd.ErrBodies):
		writeText(w, http.StatusServiceUnavailable, err.Error())
		return nil, false
	case errors.As(err, new(*http.MaxBytesError)):
		writeText(w, http.StatusRequestEntityTooLarge, fmt.Sprintf("the body is over the limit of %d bytes", maxBody))
		return nil, false
	case err != nil:
		writeText(w, http.StatusBadRequest, "Failed to read the request body: "+err.Error())
		return nil, false
	case !json.Valid(raw):
		var any json.RawMessage
		writeText(w, http.StatusBadRequest, fmt.Sprintf("Failed to parse the request body as JSON: %v", json.Unmarshal(raw, &any)))
		return nil, false
	}
	if err := jsonvalue.CheckCount(raw, argLevel, maxValues); err != nil {
		writeText(w, http.StatusRequestEntityTooLarge, err.Error())
		return nil, false
	}
	if err := jsonvalue.CheckUnicode(raw); err != nil {
		writeText(w, http.StatusBadRequest, fmt.Sprintf("Failed to parse the request body as JSON: %v", err))
		return nil, false
	}
	return raw, true
}

// isJSON reports whether a content type is application/json or has the suffix +json.
func isJSON(contentType string) bool {
	kind, _, err := mime.ParseMediaType(contentType)
	return err == nil && (kind == "application/json" || strings.HasPrefix(kind, "application/") && strings.HasSuffix(kind, "+json"))
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text)
}

// writeError responds with an error as a JSON line, as queries and subscriptions do.
func writeError(w http.ResponseWriter, status int, err error) {
	w.Header()["Content-Type"] = nil
	w.WriteHeader(status)
	_, _ = w.Write(errorLine(err))
}

func errorLine(err error) []byte { return append(errorObject(err.Error()), '\n') }

func errorObject(text string) []byte {
	return append(jsonvalue.AppendText([]byte(`{"error":`), text), '}')
}

// Package httpapi is the common part of the JSON APIs of all roles. Messages
// use protobuf's JSON mapping with the original field names; rows of SQL are
// plain JSON. Streams are lines of JSON, or server-sent events for clients that
// accept text/event-stream.
//
// The server and its OpenAPI document are generated from one list of routes, so
// they cannot differ.
package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

const (
	maxBody   = 8 << 20          // limit for a request's body, in bytes
	maxValues = 300_000          // in a body
	maxLevels = 8                // of lists and objects; no request has more that are decoded
	stall     = 30 * time.Second // how long a client may leave data unread before it is cut off
)

// Config configures an API.
type Config struct {
	Title   string       // title of the OpenAPI document
	MaxBody int64        // limit for a request's body, in bytes; zero means 8 MiB
	Logger  *slog.Logger // nil discards
}

// API serves routes under /api/v1.
type API struct {
	cfg Config
	mux *http.ServeMux
	doc []byte // the OpenAPI document
}

// Route is one entry of an API.
type Route struct {
	Method, Path string
	Summary      string
	Query        []string          // names of query parameters
	QueryDoc     map[string]string // describes query parameters, by name; may be nil
	Request      proto.Message     // type of the body; nil for none or for SQL
	SQL          bool              // the body is a Statement
	Response     any               // a message, or a value of the struct that is written; nil for streams and other formats
	Stream       string            // describes the events of a stream; empty if the response is no stream
	Event        any               // a value of a struct with one field per kind of event; nil if only Stream describes them
	Serve        http.HandlerFunc
}

// New returns an API without routes.
func New(cfg Config) *API {
	cfg.MaxBody = cmp.Or(cfg.MaxBody, maxBody)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &API{cfg: cfg}
}

// Handle sets the routes, and adds the one for the OpenAPI document.
func (a *API) Handle(routes []Route) {
	routes = append([]Route{{Method: "GET", Path: "/api/v1/openapi.json", Summary: "This API as an OpenAPI document", Serve: a.openAPI}}, routes...)
	a.doc, a.mux = document(a.cfg, routes), http.NewServeMux()
	methods := map[string][]string{}
	for _, r := range routes {
		a.mux.HandleFunc(r.Method+" "+r.Path, r.serve)
		methods[r.Path] = append(methods[r.Path], r.Method)
	}
	for path, allowed := range methods {
		a.mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) { // for methods without a route
			allow := strings.Join(allowed, ", ")
			w.Header().Set("Allow", allow)
			Fail(w, Refusal(http.StatusMethodNotAllowed, fmt.Sprintf("%s accepts %s, not %s", r.URL.Path, allow, r.Method)))
		})
	}
	a.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		Fail(w, status.Errorf(codes.NotFound, "unknown route %s %s; /api/v1/openapi.json lists the routes", r.Method, r.URL.Path))
	})
}

// serve refuses query parameters that the route does not have: ignoring a
// misspelt filter would return everything.
func (route Route) serve(w http.ResponseWriter, r *http.Request) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		Fail(w, status.Errorf(codes.InvalidArgument, "invalid URL query: %v", err))
		return
	}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		if !slices.Contains(route.Query, name) {
			Fail(w, status.Errorf(codes.InvalidArgument, "unknown parameter %q: %s %s accepts %s", name, route.Method, route.Path,
				cmp.Or(strings.Join(route.Query, ", "), "no URL parameters")))
			return
		}
	}
	route.Serve(w, r)
}

// ServeHTTP implements [http.Handler].
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.mux.ServeHTTP(w, r) }

// WithToken answers 401 to requests without the bearer token. With an empty
// token it answers all requests.
func WithToken(token string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !httpd.HasToken(r, token) {
			Fail(w, status.Error(codes.Unauthenticated, "a bearer token is required: Authorization: Bearer TOKEN"))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Body reads the JSON body of a request.
func (a *API) Body(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if kind, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";"); !strings.EqualFold(strings.TrimSpace(kind), "application/json") {
		return nil, Refusal(http.StatusUnsupportedMediaType, "want Content-Type: application/json")
	}
	c := http.NewResponseController(w)
	_ = c.SetReadDeadline(time.Now().Add(stall))
	defer func() { _ = c.SetReadDeadline(time.Time{}) }()
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, a.cfg.MaxBody))
	var large *http.MaxBytesError
	switch {
	case errors.Is(err, httpd.ErrBodies):
		return nil, status.Error(codes.Unavailable, err.Error())
	case errors.As(err, &large):
		return nil, Refusal(http.StatusRequestEntityTooLarge, fmt.Sprintf("the body is over the limit of %d bytes: split the request", a.cfg.MaxBody))
	case err != nil:
		return nil, status.Errorf(codes.InvalidArgument, "read the body: %v", err)
	}
	if err := jsonvalue.CheckCount(raw, maxLevels, maxValues); err != nil {
		return nil, Refusal(http.StatusRequestEntityTooLarge, err.Error())
	}
	return bytes.TrimPrefix(raw, []byte("\ufeff")), nil // byte order mark of files that Windows saved
}

// Message reads a body into a message.
func (a *API) Message(w http.ResponseWriter, r *http.Request, m proto.Message) error {
	raw, err := a.Body(w, r)
	if err != nil {
		return err
	}
	if err := unmarshal(raw, m); err != nil {
		return status.Errorf(codes.InvalidArgument, "the body is not a valid %s: %v", m.ProtoReflect().Descriptor().Name(), err)
	}
	return nil
}

// Flag parses a query parameter that is true or false. If it is missing, the
// result is false.
func Flag(r *http.Request, name string) (bool, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return false, nil
	}
	b, err := strconv.ParseBool(text)
	if err != nil {
		return false, status.Errorf(codes.InvalidArgument, "%s %q is neither true nor false", name, text)
	}
	return b, nil
}

// JSON encodes a message as the API does, without a line end.
func JSON(m proto.Message) ([]byte, error) {
	return protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(m)
}

// Answer writes v as JSON: a message with JSON, any other value with
// encoding/json. If err is set, it writes the error instead.
func Answer(w http.ResponseWriter, v any, err error) {
	var b []byte
	if m, ok := v.(proto.Message); err == nil && ok {
		b, err = JSON(m)
	} else if err == nil {
		b, err = json.Marshal(v)
	}
	if err != nil {
		Fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(b, '\n'))
}

// refusal is an error with an HTTP status that no gRPC code has.
type refusal struct {
	status int
	text   string
}

func (e *refusal) Error() string { return e.text }

// Refusal returns an error with an HTTP status that no gRPC code has.
func Refusal(status int, text string) error { return &refusal{status, text} }

var statusOf = map[codes.Code]int{
	codes.InvalidArgument: 400, codes.OutOfRange: 410, codes.Unauthenticated: 401, codes.PermissionDenied: 403, codes.NotFound: 404,
	codes.AlreadyExists: 409, codes.Aborted: 409, codes.FailedPrecondition: 409, codes.ResourceExhausted: 429, codes.Canceled: 499,
	codes.Unimplemented: 501, codes.Unavailable: 503, codes.DeadlineExceeded: 504,
}

// Fail writes an error: {"error": {"code": …, "message": …}}.
func Fail(w http.ResponseWriter, err error) {
	code := cmp.Or(statusOf[status.Code(err)], http.StatusInternalServerError)
	text := status.Code(err).String()
	if own, ok := errors.AsType[*refusal](err); ok {
		code = own.status
		text = http.StatusText(code)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = w.Write(errorObject(text, err))
}

func errorObject(code string, err error) []byte {
	fields := object{"code": code, "message": status.Convert(err).Message()}
	b, _ := json.Marshal(object{"error": fields}) // strings always encode
	return append(b, '\n')
}

package jsonapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// watch follows the result of a SELECT, the machines of an app, or a table.
func (h *handler) watch(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	last := cmp.Or(r.Header.Get("Last-Event-ID"), q.Get("from"))
	given := 0
	for _, name := range []string{"sql", "app", "table"} {
		if q.Get(name) != "" {
			given++
		}
	}
	switch {
	case r.Method != http.MethodGet: // a HEAD request would never end
		httpapi.Fail(w, httpapi.Refusal(http.StatusMethodNotAllowed, "use GET to start a watch"))
	case given != 1:
		httpapi.Fail(w, status.Error(codes.InvalidArgument, "set exactly one of the parameters 'sql', 'app' and 'table'"))
	case q.Get("sql") != "":
		h.watchQuery(w, r, last)
	default:
		h.watchRows(w, r, last)
	}
}

// queryWatch returns the request that watches a SELECT. `last` is the id of the last
// event that the client has received; empty starts with all rows.
func queryWatch(r *http.Request, last string) (*regionv1.WatchQueryRequest, error) {
	stmt := httpapi.Statement{SQL: r.URL.Query().Get("sql")}
	if text := r.URL.Query().Get("args"); text != "" {
		if err := httpapi.Decode([]byte(text), &stmt.Args); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "args %.80q: want a JSON array, such as [\"web\"]", text)
		}
	}
	args, err := stmt.Values()
	if err != nil {
		return nil, err
	}
	req := &regionv1.WatchQueryRequest{Sql: stmt.SQL, Args: args}
	if last == "" {
		return req, nil
	}
	id, text, _ := strings.Cut(last, ":")
	from, err := strconv.ParseUint(text, 10, 64)
	if id == "" || err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "%q is not a valid event id for a query watch", last)
	}
	req.Id, req.From = id, &from
	return req, nil
}

// watchQuery follows a SELECT. The id of an event has the form WATCH_ID:CHANGE.
func (h *handler) watchQuery(w http.ResponseWriter, r *http.Request, last string) {
	req, err := queryWatch(r, last)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	out := h.Stream(w, r)
	stop := out.KeepAlive()
	defer stop()
	err = h.followQuery(w.Header(), out, req)
	if cannotResume(err) && !out.Begun() && r.Header.Get("Last-Event-ID") != "" {
		// Browsers reconnect by themselves with Last-Event-ID, but give up for good on
		// any status other than 200. So the client gets a resync event and all rows
		// again. If the query itself is refused, the client gets the error, because
		// reconnecting would never help.
		reason := append(jsonvalue.AppendText([]byte(`{"resync":`), status.Convert(err).Message()), '}')
		_ = out.Add("", "resync", reason) // sent with the next event
		req.Id, req.From = "", nil
		err = h.followQuery(w.Header(), out, req)
	}
	stop()
	out.Finish(err)
}

// cannotResume reports whether a watch cannot continue after the client's last event.
func cannotResume(err error) bool {
	code := status.Code(err)
	return code == codes.NotFound || code == codes.OutOfRange
}

func (h *handler) followQuery(header http.Header, out *httpapi.Stream, req *regionv1.WatchQueryRequest) error {
	id := ""
	return h.cfg.API.WatchQuery(req, httpapi.SendTo(out.Context(), func(res *regionv1.WatchQueryResponse) error {
		switch e := res.GetEvent().(type) {
		case *regionv1.WatchQueryResponse_Opened:
			id = e.Opened.GetId()
			if tables := e.Opened.GetRerunTables(); len(tables) > 0 {
				header.Set("Firebreak-Rerun-Tables", strings.Join(tables, ", "))
			}
			return out.Send("", "columns", httpapi.Columns(e.Opened.GetColumns()))
		case *regionv1.WatchQueryResponse_Row:
			return out.Add("", "row", queryRow(`{"row":[`, e.Row))
		case *regionv1.WatchQueryResponse_Synced:
			return out.Send(fmt.Sprintf("%s:%d", id, e.Synced), "synced", fmt.Appendf(nil, `{"synced":%d}`, e.Synced))
		case *regionv1.WatchQueryResponse_Change:
			kind := strings.ToLower(strings.TrimPrefix(e.Change.GetKind().String(), "QUERY_CHANGE_KIND_"))
			return out.Send(fmt.Sprintf("%s:%d", id, e.Change.GetNumber()), kind, queryRow(`{"`+kind+`":[`, e.Change.GetRow()))
		case *regionv1.WatchQueryResponse_Resync:
			return out.Send("", "resync", append(jsonvalue.AppendText([]byte(`{"resync":`), e.Resync.GetReason()), '}'))
		}
		return nil
	}))
}

// queryRow encodes the id and the values of a row.
func queryRow(head string, r *regionv1.QueryRow) []byte {
	b := strconv.AppendUint([]byte(head), r.GetId(), 10)
	return append(sqlvalue.AppendAPIRow(append(b, ','), sqlvalue.FromRow(r.GetCells())), "]}"...)
}

// watchRows follows an app's machines or a table. The id of an event is a watch
// position.
func (h *handler) watchRows(w http.ResponseWriter, r *http.Request, last string) {
	q := r.URL.Query()
	add := &regionv1.WatchInterest{Id: 1}
	if app := q.Get("app"); app != "" {
		add.What = &regionv1.WatchInterest_App{App: app}
	} else {
		add.What = &regionv1.WatchInterest_Table{Table: q.Get("table")}
	}
	if last != "" {
		var err error
		if add.Position, err = base64.RawURLEncoding.DecodeString(last); err != nil {
			httpapi.Fail(w, status.Errorf(codes.InvalidArgument, "%q is not a valid event id for this watch", last))
			return
		}
	}
	s := newRowStream(h.Stream(w, r), &regionv1.WatchRequest{Part: &regionv1.WatchRequest_Hello{Hello: &regionv1.WatchHello{Client: "http " + r.RemoteAddr}}},
		&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Add{Add: add}})
	defer s.stop()
	stop := s.out.KeepAlive()
	defer stop()
	err := h.cfg.Watches.Serve(s)
	stop()
	if s.err != nil {
		err = s.err // the error of Send is the cause of whatever ended the watch
	}
	s.out.Finish(err)
}

// rowStream implements watch.Stream for one fixed interest. It ends the watch when the
// interest is refused or sending fails.
type rowStream struct {
	ctx      context.Context // ends when the client disconnects
	stop     func()
	out      *httpapi.Stream
	requests []*regionv1.WatchRequest
	err      error // first error of Send; read it only after the watch has ended
}

func newRowStream(out *httpapi.Stream, requests ...*regionv1.WatchRequest) *rowStream {
	s := &rowStream{out: out, requests: requests}
	s.ctx, s.stop = context.WithCancel(out.Context())
	return s
}

func (s *rowStream) Context() context.Context { return s.ctx }

func (s *rowStream) Recv() (*regionv1.WatchRequest, error) {
	if len(s.requests) > 0 {
		next := s.requests[0]
		s.requests = s.requests[1:]
		return next, nil
	}
	<-s.ctx.Done()
	return nil, io.EOF
}

func (s *rowStream) Send(res *regionv1.WatchResponse) error {
	if s.err = s.writeEvent(res); s.err != nil {
		s.stop() // unblocks Recv
	}
	return s.err
}

func (s *rowStream) writeEvent(res *regionv1.WatchResponse) error {
	if reason := res.GetRefused().GetReason(); reason != "" {
		return status.Error(codes.InvalidArgument, reason)
	}
	id := ""
	if p := res.GetPosition(); len(p) > 0 {
		id = base64.RawURLEncoding.EncodeToString(p)
	}
	if row := res.GetRow(); row != nil {
		return s.out.Send(id, "row", tableRow("row", row))
	}
	if row := res.GetDeleted(); row != nil {
		return s.out.Send(id, "deleted", tableRow("deleted", row))
	}
	name := "event"
	if f := res.ProtoReflect().WhichOneof(res.ProtoReflect().Descriptor().Oneofs().ByName("event")); f != nil {
		name = string(f.Name())
	}
	res.Position, res.Interest = nil, 0
	b, err := httpapi.JSON(res)
	if err != nil {
		return err
	}
	var event map[string]json.RawMessage
	if err := json.Unmarshal(b, &event); err != nil {
		return err
	}
	b, err = json.Marshal(map[string]json.RawMessage{name: event[name]})
	if err != nil {
		return err
	}
	if res.GetStatus() != nil && !s.out.Begun() {
		return s.out.Add(id, name, b) // not sent yet, because the interest may still be refused
	}
	return s.out.Send(id, name, b)
}

// tableRow encodes a row as an object with its column names.
func tableRow(name string, row *regionv1.WatchRow) []byte {
	b := []byte(`{"` + name + `":{`)
	values := sqlvalue.FromRow(row.GetRow())
	for i, column := range row.GetColumns()[:min(len(row.GetColumns()), len(values))] {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(jsonvalue.AppendText(b, column), ':')
		b = sqlvalue.AppendAPI(b, values[i])
	}
	return append(b, "}}"...)
}

package query

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Event is one event of a watch. Scripts rely on its keys.
type Event struct {
	Event       string       `json:"event"` // opened, row, synced, insert, update, delete, resync
	ID          string       `json:"id,omitempty"`
	Columns     []string     `json:"columns,omitempty"`
	RerunTables []string     `json:"rerun_tables,omitempty"`
	RowID       uint64       `json:"row_id,omitempty"`
	Cells       sqlvalue.Row `json:"cells,omitempty"`
	Change      *uint64      `json:"change,omitempty"`
	Reason      string       `json:"reason,omitempty"`
}

// WatchConfig describes a watch.
type WatchConfig struct {
	SQL   string
	Args  []string                         // as sqlvalue.ParseArguments reads them
	Once  bool                             // end after the current rows
	Event func(Event) error                // gets each event; an error ends the watch; required
	Note  func(format string, args ...any) // gets what happens to the connection; required
}

// watcher is the state of a watch. It can resume only if id is set and synced is true.
type watcher struct {
	WatchConfig
	args sqlvalue.Row

	id       string // of the watch on the node; empty before it is opened
	from     uint64 // number of the last delivered change
	shown    bool   // a snapshot was delivered, or a part of it
	synced   bool   // all current rows were delivered
	received bool   // the current connection has brought an event
	aborted  bool   // the node has ended the current watch, because the schema has changed
}

// Watch follows a SELECT on the client's region node until ctx ends. If the node does not answer
// before the first event, that is an error. Later, Watch reconnects.
func Watch(ctx context.Context, c *client.Client, cfg WatchConfig) error {
	args, err := sqlvalue.ParseArguments(cfg.Args)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	w := &watcher{WatchConfig: cfg, args: args}
	return client.Stream{
		Once: cfg.Once,
		Follow: func(ctx context.Context) (bool, error) {
			w.received, w.aborted = false, false
			err := c.Session(ctx, w.follow)
			return w.received, err
		},
		Retry: func(err error) bool { return w.aborted || client.NoAnswer(err) },
		Lost:  func(err error) { cfg.Note("lost the connection to the node, trying again: %v", err) },
	}.Run(ctx)
}

// follow delivers the events of one connection until it ends.
func (w *watcher) follow(ctx context.Context, conn *client.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	err := w.stream(ctx, conn)
	if s := status.Convert(err); w.resumes() && (s.Code() == codes.NotFound || s.Code() == codes.OutOfRange) {
		w.id, w.from = "", 0
		w.Note("restarting the watch: %s", s.Message())
		err = w.stream(ctx, conn)
	}
	if s := status.Convert(err); s.Code() == codes.Aborted {
		w.id, w.aborted = "", true
		return exit.With(exit.Failed, errors.New(s.Message()))
	}
	return err
}

func (w *watcher) resumes() bool { return w.id != "" && w.synced }

// stream opens or resumes the watch. It returns nil only with Once, after the current rows.
func (w *watcher) stream(ctx context.Context, conn *client.Conn) error {
	req := &regionpb.WatchQueryRequest{Sql: w.SQL, Args: sqlvalue.ToRow(w.args).GetValues()}
	if w.resumes() {
		req = &regionpb.WatchQueryRequest{Id: w.id, From: &w.from}
	}
	for m, err := range client.Messages(conn.Region().WatchQuery(ctx, req)) {
		if err != nil {
			return err
		}
		w.received = true
		if err := w.handle(m, req.From != nil); err != nil || w.Once && w.synced {
			return err
		}
	}
	return exit.With(exit.Unanswered, errors.New("the node closed the stream"))
}

// handle delivers an event. If a new snapshot begins after rows were delivered, it
// first delivers "resync": the earlier rows are no longer valid.
func (w *watcher) handle(m *regionpb.WatchQueryResponse, resumed bool) error {
	switch k := m.GetEvent().(type) {
	case *regionpb.WatchQueryResponse_Opened:
		w.id = k.Opened.GetId()
		if !resumed && w.shown {
			w.shown, w.synced = false, false
			if err := w.Event(Event{Event: "resync", Reason: "the node could not resume the watch, so all rows are read again"}); err != nil {
				return err
			}
		}
		return w.Event(Event{Event: "opened", ID: w.id, Columns: k.Opened.GetColumns(), RerunTables: k.Opened.GetRerunTables()})
	case *regionpb.WatchQueryResponse_Row:
		w.shown = true
		return w.Event(Event{Event: "row", RowID: k.Row.GetId(), Cells: sqlvalue.FromRow(k.Row.GetCells())})
	case *regionpb.WatchQueryResponse_Synced:
		w.synced, w.shown, w.from = true, true, k.Synced
		return w.Event(Event{Event: "synced", Change: new(k.Synced)})
	case *regionpb.WatchQueryResponse_Change:
		w.from = k.Change.GetNumber()
		r := k.Change.GetRow()
		return w.Event(Event{Event: changeWord(k.Change.GetKind()), Change: new(w.from),
			RowID: r.GetId(), Cells: sqlvalue.FromRow(r.GetCells())})
	case *regionpb.WatchQueryResponse_Resync:
		w.synced = false
		return w.Event(Event{Event: "resync", Reason: k.Resync.GetReason()})
	}
	return nil // an event kind of a newer node
}

func changeWord(k regionpb.QueryChangeKind) string {
	return strings.ToLower(strings.TrimPrefix(k.String(), "QUERY_CHANGE_KIND_"))
}

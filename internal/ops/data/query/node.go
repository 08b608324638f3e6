package query

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Node runs statements on one region node.
type Node struct {
	Conn    *client.Conn
	Timeout time.Duration // for each request; required
	Local   bool          // allow CREATE and DROP of local tables
}

// Statement is SQL with the values of its parameters.
type Statement struct {
	SQL  string
	Args sqlvalue.Row
}

// Executed is the result of a transaction. Scripts rely on its keys.
type Executed struct {
	Results []Result `json:"results"`
	Written
}

// Result is the result of one statement of a transaction.
type Result struct {
	Affected int64          `json:"rows_affected"`
	Columns  []string       `json:"columns,omitempty"` // set by RETURNING
	Rows     []sqlvalue.Row `json:"rows,omitempty"`
}

// Written describes the changesets of a transaction.
type Written struct {
	Changed   uint64   `json:"changed"`              // rows that are new or have other values
	Points    []string `json:"points"`               // positions of the new changesets
	Standing  []string `json:"standing,omitempty"`   // positions of the changesets that hold the unchanged rows
	DelayedMs int64    `json:"delayed_ms,omitempty"` // delay because of the node's write budget
}

// Affected returns the number of rows that all statements have affected.
func (e Executed) Affected() (rows int64) {
	for _, r := range e.Results {
		rows += r.Affected
	}
	return rows
}

// Summary describes the transaction for people.
func (e Executed) Summary() string {
	text := fmt.Sprintf("%d rows affected", e.Affected())
	switch {
	case len(e.Points) > 0:
		text += ", written as " + strings.Join(e.Points, " ")
	case len(e.Standing) > 0:
		text += ", nothing changed: already written as " + strings.Join(e.Standing, " ")
	}
	return text
}

// Read runs a SELECT. It returns an error unless the answer arrives whole.
func (n Node) Read(ctx context.Context, sql string, args ...record.Value) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, n.Timeout)
	defer cancel()
	a, err := FromNode(ctx, n.Conn, &regionpb.QueryRequest{
		Sql: sql, Args: sqlvalue.ToRow(args).GetValues(), TimeoutMs: n.Timeout.Milliseconds(),
	})
	if err != nil {
		return Answer{}, client.PlainError(err)
	}
	if !a.ended {
		return Answer{}, errors.New("the answer is incomplete: run the query again")
	}
	return a, nil
}

// ReadSchema runs a SELECT on sqlite_schema.
func (n Node) ReadSchema(ctx context.Context, sql string) (Answer, error) { return n.Read(ctx, sql) }

// Write runs statements as one transaction. Its error has the node's gRPC status; pass it to
// [client.PlainError] before a user sees it.
func (n Node) Write(ctx context.Context, statements ...Statement) (Executed, error) {
	ctx, cancel := context.WithTimeout(ctx, n.Timeout)
	defer cancel()
	req := &regionpb.ExecRequest{LocalTables: n.Local}
	for _, s := range statements {
		req.Statements = append(req.Statements, &regionpb.Statement{Sql: s.SQL, Args: sqlvalue.ToRow(s.Args).GetValues()})
	}
	if size := proto.Size(req); size > rpc.MaxMessage {
		return Executed{}, status.Errorf(codes.InvalidArgument,
			"the statements have %d bytes, over the limit of %d MiB per request: split them into several transactions", size, rpc.MaxMessage>>20)
	}
	reply, err := n.Conn.Region().Exec(ctx, req)
	if err != nil {
		return Executed{}, err
	}
	w := reply.GetWritten()
	out := Executed{Written: Written{
		Changed: w.GetChanged(), DelayedMs: w.GetDelayedMs(),
		Points: client.PointTexts(w.GetPoints()), Standing: client.PointTexts(w.GetStanding()),
	}}
	for _, r := range reply.GetResults() {
		result := Result{Affected: r.GetRowsAffected(), Columns: r.GetColumns()}
		for _, row := range r.GetRows() {
			result.Rows = append(result.Rows, sqlvalue.FromRow(row))
		}
		out.Results = append(out.Results, result)
	}
	return out, nil
}

// Exec runs the statements of a text as one transaction on the client's region node. Each statement
// gets as many of the arguments as it has parameters, in order. local is as in [Node].
func Exec(ctx context.Context, c *client.Client, text string, args []string, local bool) (out Executed, err error) {
	statements, err := parseTransaction(text, args)
	if err != nil {
		return out, exit.With(exit.Usage, err)
	}
	err = c.Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		out, err = Node{Conn: conn, Timeout: c.Timeout(), Local: local}.Write(ctx, statements...)
		return client.PlainError(err)
	})
	return out, err
}

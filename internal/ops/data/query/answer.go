package query

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Answer is what one router or node has sent for a SELECT. Scripts rely on its keys.
type Answer struct {
	Columns []string       `json:"columns"`
	Rows    []sqlvalue.Row `json:"rows"`
	Regions []string       `json:"regions,omitempty"` // one for each row, if a router answered for each region
	End

	merged bool  // the router ran the statement once, over all rows
	ended  bool  // End has arrived
	cut    error // the error that ended the stream

}

// End says which regions an answer covers.
type End struct {
	Coverage  coverage.Entries `json:"coverage"`
	Complete  bool             `json:"complete"`
	Satisfied *bool            `json:"satisfied,omitempty"` // with the policy any or quorum
	Notices   []string         `json:"notices,omitempty"`   // for people: how the regions' tables differ
}

// Region returns the region of the row at an index. It is empty for the rows of a single node, and
// for merged or reduced rows.
func (a Answer) Region(row int) string {
	if row >= len(a.Regions) {
		return ""
	}
	return a.Regions[row]
}

// Enough reports whether the answer is complete, or satisfies its policy.
func (a Answer) Enough() bool { return a.Complete || a.Satisfied != nil && *a.Satisfied }

// Err returns an error with the exit code for a partial answer if the answer did not arrive whole.
func (a Answer) Err() error {
	switch {
	case a.cut != nil:
		return exit.With(exit.Partial, fmt.Errorf("the answer was cut off: %s", status.Convert(a.cut).Message()))
	case !a.ended:
		return exit.With(exit.Partial, errors.New("the answer is incomplete: the stream closed early"))
	}
	return nil
}

// unusable returns an error if the answer has nothing to show, so that another router may be asked.
func (a Answer) unusable() error {
	switch {
	case a.cut != nil && len(a.Columns) == 0 && len(a.Rows) == 0:
		return a.cut
	case a.ended && len(a.Coverage) == 0 && !a.merged: // a merged statement may need no region
		return client.ErrNoRegions
	}
	return nil
}

// FromRouter asks a router. With an error, it also returns what arrived before.
func FromRouter(ctx context.Context, conn *client.Conn, req *routerpb.QueryRequest) (Answer, error) {
	stream, err := conn.Router().Query(ctx, req)
	return receive(stream, err, func(a *Answer, m *routerpb.QueryResponse) {
		a.add(m.GetColumns(), m.GetRegion(), m.GetRows())
		a.merged = a.merged || m.GetMerged()
		if end := m.GetEnd(); end != nil {
			a.End = End{Coverage: coverage.EntriesOf(end.GetCoverage()), Complete: end.GetComplete(), Satisfied: new(end.GetSatisfied()), Notices: end.GetNotices()}
			a.ended = true
		}
	})
}

// FromNode asks a region node. With an error, it also returns what arrived before.
func FromNode(ctx context.Context, conn *client.Conn, req *regionpb.QueryRequest) (Answer, error) {
	stream, err := conn.Region().Query(ctx, req)
	return receive(stream, err, func(a *Answer, m *regionpb.QueryResponse) {
		a.add(m.GetColumns(), "", m.GetRows())
		if end := m.GetEnd(); end != nil {
			entry := coverage.EntryOf(end.GetCoverage())
			a.Coverage[end.GetCoverage().GetRegion()], a.Complete, a.ended = entry, entry.Covered(), true
		}
	})
}

// receive adds each message of a stream to an answer. err is the result of opening the stream.
func receive[M any](stream grpc.ServerStreamingClient[M], err error, add func(*Answer, *M)) (Answer, error) {
	a := Answer{Columns: []string{}, Rows: []sqlvalue.Row{}, End: End{Coverage: coverage.Entries{}}}
	for m, err := range client.Messages(stream, err) {
		if err != nil {
			a.cut = err
			break
		}
		add(&a, m)
	}
	return a, a.cut
}

func (a *Answer) add(columns []string, region string, rows []*clusterpb.Row) {
	if len(a.Columns) == 0 {
		a.Columns = append(a.Columns, columns...)
	}
	for _, row := range rows {
		a.Rows = append(a.Rows, sqlvalue.FromRow(row))
		if region != "" {
			a.Regions = append(a.Regions, region)
		}
	}
}

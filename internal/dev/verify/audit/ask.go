package audit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const selectAll = `SELECT 'audit_owned', worker, n FROM audit_owned
UNION ALL SELECT 'audit_shared', worker, n FROM audit_shared`

// client opens a connection for each request, so that none fails because its node has restarted
// since the last one.
var client = &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// post sends JSON to a node or router, and calls each with every JSON value of the answer.
func post[T any](ctx context.Context, n devfleet.Node, path string, body any, each func(T) error) error {
	answer, err := real.Call(ctx, client, "http://"+n.HTTP+path, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	for in := json.NewDecoder(answer); ; {
		var value T
		if err := in.Decode(&value); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := each(value); err != nil {
			return err
		}
	}
}

// add adds a row of selectAll.
func add(rows devfleet.Rows, cells json.RawMessage) error {
	var r devfleet.Row
	if err := json.Unmarshal(cells, &[]any{&r.Table, &r.Worker, &r.N}); err != nil {
		return err
	}
	rows[r] = true
	return nil
}

var errCut = errors.New("the response was truncated")

// AtNode asks a region node for all rows through /v1, and judges the answer.
func (a *Auditor) AtNode(ctx context.Context, n devfleet.Node) (devfleet.Lag, error) {
	return a.atNode(ctx, n, time.Now())
}

// atNode judges the answer by the writes up to a time.
func (a *Auditor) atNode(ctx context.Context, n devfleet.Node, asked time.Time) (devfleet.Lag, error) {
	type line struct {
		Row []json.RawMessage // a number and the cells
		EOQ *struct{}
	}
	rows, ended := devfleet.Rows{}, false
	err := post(ctx, n, "/v1/queries", selectAll, func(l line) error {
		ended = ended || l.EOQ != nil
		if len(l.Row) == 2 {
			return add(rows, l.Row[1])
		}
		return nil
	})
	if err == nil && !ended {
		err = errCut
	}
	if err != nil {
		return devfleet.Lag{}, fmt.Errorf("query %v: %w", n, err)
	}
	return a.truth.Judge(n.Region, rows, asked), nil
}

// Answer is a router's answer about all regions.
type Answer struct {
	Complete bool // as the router says
	Regions  map[fleet.Region]Part
}

// Part is one region's part of an answer.
type Part struct {
	devfleet.Lag
	State  string // of its coverage; empty if the answer does not name the region
	Detail string
}

// AtRouter asks a router for the rows of all regions through /api/v1, and judges the answer.
func (a *Auditor) AtRouter(ctx context.Context, router devfleet.Node, regions []fleet.Region) (Answer, error) {
	type end struct {
		Complete bool
		Coverage map[fleet.Region]struct{ State, Detail string }
	}
	type line struct {
		Region fleet.Region
		Row    json.RawMessage
		End    *end
	}
	asked, rows := time.Now(), map[fleet.Region]devfleet.Rows{}
	var last *end
	err := post(ctx, router, "/api/v1/query", map[string]string{"sql": selectAll}, func(l line) error {
		if l.Row == nil {
			last = l.End
			return nil
		}
		if rows[l.Region] == nil {
			rows[l.Region] = devfleet.Rows{}
		}
		return add(rows[l.Region], l.Row)
	})
	if err == nil && last == nil {
		err = errCut
	}
	if err != nil {
		return Answer{}, fmt.Errorf("query %v: %w", router, err)
	}
	answer := Answer{Complete: last.Complete, Regions: map[fleet.Region]Part{}}
	for _, r := range regions {
		answer.Regions[r] = Part{a.truth.Judge(r, rows[r], asked), last.Coverage[r].State, last.Coverage[r].Detail}
	}
	return answer, nil
}

const (
	settleWithin = 30 * time.Second // the promise for a region after a fault
	settleEvery  = 100 * time.Millisecond
)

// Settle waits until each of the nodes shows every write that was acknowledged before the
// call. After 30 seconds it returns what is still wrong. Missing and Returned are the sums over
// the nodes; Live and Deleted count each region once.
func (a *Auditor) Settle(ctx context.Context, nodes ...devfleet.Node) (sum devfleet.Lag, err error) {
	begun := time.Now()
	counted := map[fleet.Region]bool{}
	for _, n := range nodes {
		v, err := a.atNode(ctx, n, begun)
		for (err != nil || !v.Current()) && time.Since(begun) < settleWithin && backoff.Wait(ctx, settleEvery) == nil {
			v, err = a.atNode(ctx, n, begun)
		}
		if err != nil {
			return sum, err
		}
		if counted[n.Region] {
			v.Live, v.Deleted = 0, 0
		}
		sum, counted[n.Region] = sum.Plus(v), true
	}
	return sum, ctx.Err()
}

// Spread is Settle for callers that cannot go on unless the nodes show every write.
func (a *Auditor) Spread(ctx context.Context, nodes ...devfleet.Node) error {
	v, err := a.Settle(ctx, nodes...)
	if err == nil && !v.Current() {
		err = fmt.Errorf("nodes %v are missing %d rows and still show %d deleted rows", nodes, v.Missing, v.Returned)
	}
	return err
}

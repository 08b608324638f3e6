package fleetbench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

// Speed is what a client of the HTTP interface /v1 gets from a cluster of three nodes.
type Speed struct {
	VisibleMS    float64 // median, from the acknowledgement of a write until a query at another node shows it
	NotifiedMS   float64 // the same, until a subscription at another node reports it
	Transactions float64 // of one row each, per second, from one client at one node
	RowBytes     float64 // of the database, for each row
}

// Beside measures Firebreak, and then Corrosion if cfg names its program. Each median is taken
// over so many writes.
func Beside(ctx context.Context, cfg bench.Config, writes int) (ours Speed, theirs *Speed, err error) {
	b := bench.Bench{Name: "speed", About: "Three nodes, over the HTTP interface that Firebreak and Corrosion share."}
	b.Run = func(ctx context.Context, r *bench.Run) error {
		if err := ours.measure(ctx, r, startRegion, writes); err != nil || r.Incumbent == "" {
			return err
		}
		theirs = &Speed{}
		if err := theirs.measure(ctx, r, startIncumbent, writes); err != nil {
			return fmt.Errorf("measure Corrosion: %w", err)
		}
		return nil
	}
	_, err = b.Measure(ctx, cfg)
	return ours, theirs, err
}

func (s *Speed) measure(ctx context.Context, r *bench.Run, start starter, writes int) error {
	defer r.Release()
	c, err := start(ctx, r, 3)
	if err != nil {
		return err
	}
	if s.VisibleMS, err = c.lag(ctx, writes, c.queried); err != nil {
		return fmt.Errorf("query: %w", err)
	}
	if s.NotifiedMS, err = c.subscriptionLag(ctx, writes); err != nil {
		return fmt.Errorf("subscription: %w", err)
	}
	const fullFor = 2 * time.Second
	begun, made := time.Now(), 0.0
	for ; time.Since(begun) < fullFor; made++ {
		if err := c.update(ctx, 0); err != nil {
			return err
		}
	}
	s.Transactions = made / time.Since(begun).Seconds()
	s.RowBytes, err = c.rowBytes(ctx)
	return err
}

// lag updates rows at the first agent, 20 a second at most. It returns the median time in ms from
// the acknowledgement until arrived returns, which gets the update's value of n.
func (c *cluster) lag(ctx context.Context, writes int, arrived func(context.Context, int64) error) (float64, error) {
	var times []float64
	for range writes {
		if err := errors.Join(pause(ctx, 50*time.Millisecond), c.update(ctx, 0)); err != nil {
			return 0, err
		}
		acknowledged := time.Now()
		ctx, cancel := context.WithTimeout(ctx, timeout)
		err := arrived(ctx, c.updates.Load())
		cancel()
		if err != nil {
			return 0, err
		}
		times = append(times, float64(time.Since(acknowledged))/float64(time.Millisecond))
	}
	return openloop.Quantile(times, 0.5), nil
}

// queried asks the second agent again and again until it shows an update.
func (c *cluster) queried(ctx context.Context, n int64) error {
	const sql = "SELECT 'found' FROM items WHERE worker = ? AND id = ? AND n = ?"
	query := []any{sql, []any{c.agents[0].name, c.rowOf(n), n}}
	for {
		if got, err := c.post(ctx, 1, "queries", query); err != nil || strings.Contains(got, `["found"]`) {
			return err
		}
	}
}

func (c *cluster) subscriptionLag(ctx context.Context, writes int) (float64, error) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	events, err := real.Call(ctx, http.DefaultClient, c.agents[1].url("subscriptions"), "SELECT worker, id, n FROM items")
	if err != nil {
		return 0, err
	}
	defer events.Close()
	lines := bufio.NewScanner(events)
	upTo := func(ctx context.Context, text string) error {
		defer context.AfterFunc(ctx, hangUp)()
		return readUpTo(lines, text)
	}
	first, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := upTo(first, `"eoq"`); err != nil {
		return 0, err
	}
	return c.lag(ctx, writes, func(ctx context.Context, n int64) error {
		return upTo(ctx, fmt.Sprintf(",%d,%d],", c.rowOf(n), n))
	})
}

// rowBytes inserts rows at the first agent, and returns by how much each one grew its database.
func (c *cluster) rowBytes(ctx context.Context) (float64, error) {
	const rows, atOnce = 10_000, 500
	before, err := plainsqlite.UsedBytes(c.database)
	for first := rowsEach; first < rowsEach+rows && err == nil; first += atOnce {
		err = c.insert(ctx, 0, first, atOnce)
	}
	if err != nil {
		return 0, err
	}
	after, err := plainsqlite.UsedBytes(c.database)
	return (after - before) / rows, err
}

package fileimport

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
)

// Importer imports files through one region node. Its errors have exit codes.
type Importer struct {
	Client     *client.Client
	DryRun     bool  // read and check everything, write nothing
	MaxRefused int64 // an import ends after more refused rows than this
	Dates      Dates // applies to text files

	Note func(format string, args ...any)  // gets refused rows, progress and advice; required
	Done func(Result, time.Duration) error // called after each table, also after a failed one; required

	node query.Node // set by connect
}

// Result is the result of an import for one table. Scripts rely on its keys.
type Result struct {
	Table string `json:"table"`
	Counts
	DryRun bool `json:"dry_run,omitempty"`
}

// maxOutage is how long an import waits for a node that does not answer.
const maxOutage = 30 * time.Second

// progressEvery is the interval between progress messages.
const progressEvery = time.Second

// connect calls use with a connection to the node.
func (im *Importer) connect(ctx context.Context, use func(context.Context) error) error {
	return im.Client.Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		im.node = query.Node{Conn: conn, Timeout: im.Client.Timeout()}
		// Check access first: later, PermissionDenied means that another worker owns a row.
		if _, err := im.node.Write(ctx); status.Code(err) == codes.PermissionDenied {
			return err
		}
		return use(ctx)
	})
}

// errRefused ends an import that has written everything except refused rows.
var errRefused = errors.New("some rows were refused")

// load writes the rows of a source into a table.
func (im *Importer) load(ctx context.Context, t Table, src Source) error {
	start := time.Now()
	reported := start
	cfg := Config{Table: t, MaxRefused: im.MaxRefused,
		Write: func(ctx context.Context, stmts []query.Statement) (int64, error) {
			return im.write(ctx, t, stmts)
		},
		Refused: func(place string, err error) { im.Note("%s: %s: refused: %v", t.Name, place, err) },
		Progress: func(c Counts, part float64) {
			if now := time.Now(); now.Sub(reported) >= progressEvery {
				reported = now
				im.Note("%s: %s", t.Name, progress(c, part, now.Sub(start)))
			}
		},
	}
	if im.DryRun {
		cfg.Write = nil
	}
	counts, err := Load(ctx, cfg, src)
	if printErr := im.Done(Result{t.Name, counts, im.DryRun}, time.Since(start)); printErr != nil {
		return printErr
	}
	switch {
	case err != nil:
		err = fmt.Errorf("%s: %w", t.Name, err)
		if counts.Written > 0 {
			err = fmt.Errorf("%w: the rows written so far are kept; run the same command again to continue", err)
		}
		if exit.Code(err) == exit.Complete || exit.Code(err) == exit.Unanswered {
			return exit.With(exit.Failed, err) // Unanswered would say that nothing has happened
		}
		return exit.With(exit.Code(err), err)
	case counts.Refused > 0:
		return exit.With(exit.Failed, fmt.Errorf("table %s: %w (%d of %d)", t.Name, errRefused, counts.Refused, counts.Rows))
	}
	return nil
}

// progress formats the progress of an import.
func progress(c Counts, part float64, took time.Duration) string {
	text := fmt.Sprintf("%d rows written, %.0f/s", c.Written, float64(c.Written)/took.Seconds())
	if part > 0 {
		left := time.Duration(float64(took) * (1 - part) / part)
		text += fmt.Sprintf(", %.0f%%, %v left", part*100, left.Round(time.Second))
	}
	return text
}

// write writes one batch. If the node does not answer, write retries, provided
// the table has a key, so that writing rows twice is harmless.
func (im *Importer) write(ctx context.Context, t Table, stmts []query.Statement) (changed int64, err error) {
	retry := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	until := time.Now().Add(maxOutage)
	for {
		done, err := im.node.Write(ctx, stmts...)
		s := status.Convert(err)
		switch {
		case err == nil && len(done.Points)+len(done.Standing) == 0:
			return done.Affected(), nil // a local table has no changesets, so every written row counts
		case err == nil:
			return int64(done.Changed), nil
		case s.Code() == codes.InvalidArgument, s.Code() == codes.PermissionDenied, tookTooLong(s) && len(stmts) > 1:
			return 0, &RefusedError{Err: errors.New(s.Message())}
		case exit.Code(err) != exit.Unanswered && !tookTooLong(s), len(t.Key) == 0, time.Now().After(until):
			return 0, client.PlainError(err)
		}
		im.Note("%s: not written yet, trying again: %s", t.Name, s.Message())
		if err := backoff.Wait(ctx, retry.Next()); err != nil {
			return 0, err
		}
	}
}

// tookTooLong reports whether a batch exceeded the time limit for a
// transaction. Smaller batches may succeed. If a single row does not, the node
// is overloaded.
func tookTooLong(s *status.Status) bool { return s.Code() == codes.ResourceExhausted }

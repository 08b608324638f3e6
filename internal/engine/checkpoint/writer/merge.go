package writer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"time"

	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// mergeRetry is the wait before files are merged again after a failure. Meanwhile others are
// merged, so one damaged file does not stop all merges.
const mergeRetry = time.Minute

// apply carries out a step. It stores the new file before it removes any, so a crash loses nothing.
// The caller holds a.changer.
func (a *archive) apply(ctx context.Context, step retention.Step, staged stagedPath) error {
	if step.Drop != "" {
		return a.drop(ctx, step.Drop)
	}
	if len(step.Merge) > 0 {
		if err := a.merge(ctx, step.Merge, step.Level, staged); err != nil {
			a.setStuck(step.Merge)
			return fmt.Errorf("merge %d files from %s: %w", len(step.Merge), a.in.Path(step.Merge[0].Path), err)
		}
	}
	return a.remove(ctx, step.Remove)
}

func (a *archive) setStuck(files []retention.File) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(a.stuck, func(_ string, until time.Time) bool { return until.Before(now) })
	for _, f := range files {
		a.stuck[f.Path] = now.Add(timescale.Of(mergeRetry))
	}
}

// stagedPath returns where a file of level 0 was before it was stored. It may still be there,
// which saves a download.
type stagedPath func(level int, from, to ltx.TXID) string

// merge stores one file that has the last version of each page of some files.
func (a *archive) merge(ctx context.Context, files []retention.File, level int, staged stagedPath) error {
	folder := files[0].Folder
	dir := a.order.State
	if a.local {
		dir = a.in.Path(folder) // the storage then links the file, and needs no second copy
	}
	b := a.budgetAt(dir)
	if !b.CanMerge(files) {
		return fmt.Errorf("the disk of %s has only %s free", dir, megabytes(b.Free))
	}
	var readers []io.Reader
	for _, f := range files {
		r, err := a.open(ctx, f, staged)
		if err != nil {
			return err
		}
		defer r.Close()
		readers = append(readers, bufio.NewReader(r))
	}
	_, err := a.create(ctx, dir, folder, level, func(w io.Writer) error { return compact(ctx, w, readers) })
	return err
}

func (a *archive) open(ctx context.Context, f retention.File, staged stagedPath) (io.ReadCloser, error) {
	if staged != nil && f.Level == 0 {
		if r, err := os.Open(staged(0, f.From, f.To)); err == nil {
			return r, nil
		}
	}
	return a.in.Read(ctx, f.Path, 0)
}

// compact merges files in Litestream's format, and checks their checksums.
func compact(ctx context.Context, w io.Writer, files []io.Reader) (err error) {
	defer func() {
		if p := recover(); p != nil { // the decoder panics for some truncated files
			err = fmt.Errorf("a file is truncated: %v", p)
		}
	}()
	out := bufio.NewWriterSize(cancelWriter{ctx.Err, w}, 256<<10)
	c, err := ltx.NewCompactor(out, files)
	if err != nil {
		return err
	}
	c.HeaderFlags = ltx.HeaderFlagNoChecksum
	return errors.Join(c.Compact(ctx), out.Flush())
}

// cancelWriter ends a long merge when the child is told to stop.
type cancelWriter struct {
	cancelled func() error
	to        io.Writer
}

func (w cancelWriter) Write(p []byte) (int, error) {
	if err := w.cancelled(); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}

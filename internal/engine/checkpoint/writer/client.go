package writer

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"

	"github.com/benbjohnson/litestream"
	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
)

// client gives Litestream access to the chain of the running node.
type client struct {
	archive    *archive
	stored     func(to ltx.TXID)           // called after a file of level 0 was stored
	sendStaged func(context.Context) error // stores all staged files
}

var _ litestream.ReplicaClient = (*client)(nil)

func (c *client) Type() string               { return "firebreak" }
func (c *client) Init(context.Context) error { return nil }
func (c *client) SetLogger(*slog.Logger)     {}

func (c *client) LTXFiles(_ context.Context, level int, seek ltx.TXID, _ bool) (ltx.FileIterator, error) {
	var out []*ltx.FileInfo
	for _, f := range c.archive.ownFiles() {
		if f.Level == level && f.From >= seek {
			out = append(out, infoOf(f))
		}
	}
	return ltx.NewFileInfoSliceIterator(out), nil // it sorts them
}

func infoOf(f retention.File) *ltx.FileInfo {
	return &ltx.FileInfo{Level: f.Level, MinTXID: f.From, MaxTXID: f.To, Size: f.Size, CreatedAt: f.At}
}

func (c *client) OpenLTXFile(ctx context.Context, level int, from, to ltx.TXID, offset, size int64) (io.ReadCloser, error) {
	for _, f := range c.archive.ownFiles() {
		if f.Level != level || f.From != from || f.To != to {
			continue
		}
		r, err := c.archive.in.Read(ctx, f.Path, offset)
		if err != nil || size == 0 {
			return r, err
		}
		return struct {
			io.Reader
			io.Closer
		}{io.LimitReader(r, size), r}, nil
	}
	return nil, os.ErrNotExist
}

// WriteLTXFile first copies a stream to a local file. Litestream produces a
// checkpoint of the whole database while it reads the database, which keeps the WAL
// from restarting; a slow storage must not prolong that.
func (c *client) WriteLTXFile(ctx context.Context, level int, _, to ltx.TXID, r io.Reader) (*ltx.FileInfo, error) {
	a := c.archive
	staged, ok := r.(*os.File)
	if !ok {
		f, err := a.create(ctx, a.order.State, a.folder, level, func(w io.Writer) error {
			if _, err := io.Copy(w, r); err != nil {
				return err
			}
			// Staged transactions may be discarded, and their numbers used again. So a snapshot
			// must not be stored before them.
			return c.sendStaged(ctx)
		})
		return infoOf(f), err
	}
	fi, err := staged.Stat()
	if err != nil {
		return nil, err
	}
	if err := a.makeRoom(ctx, fi.Size()); err != nil {
		return nil, err
	}
	f, err := a.store(ctx, a.folder, level, staged)
	if err != nil {
		return nil, err
	}
	c.stored(to)
	return infoOf(f), nil
}

// DeleteLTXFiles is never called: package retention decides what is removed.
func (c *client) DeleteLTXFiles(context.Context, []*ltx.FileInfo) error { return errors.ErrUnsupported }

// DeleteAll is never called either.
func (c *client) DeleteAll(context.Context) error { return errors.ErrUnsupported }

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

// client stores Litestream's staged files in the chain of the running node.
//
// Litestream expects its own layout of levels, and repairs what differs from it. But our chains are
// merged and thinned by package retention, and repaired in missing.go. So the client shows
// Litestream only the file that it must continue from, and ignores the level that it asks for.
type client struct {
	archive *archive
	stored  func(to ltx.TXID) // called after a file was stored
}

var _ litestream.ReplicaClient = (*client)(nil)

func (c *client) Type() string               { return "firebreak" }
func (c *client) Init(context.Context) error { return nil }
func (c *client) SetLogger(*slog.Logger)     {}

// LTXFiles lists the newest file of level 0, and no other.
func (c *client) LTXFiles(_ context.Context, level int, seek ltx.TXID, _ bool) (ltx.FileIterator, error) {
	files := c.archive.ownFiles()
	head := retention.Head(files)
	var out []*ltx.FileInfo
	for _, f := range files {
		if level == 0 && f.Level == 0 && f.To == head && f.From >= seek {
			out = append(out, infoOf(f))
		}
	}
	return ltx.NewFileInfoSliceIterator(out), nil
}

func infoOf(f retention.File) *ltx.FileInfo {
	return &ltx.FileInfo{Level: f.Level, MinTXID: f.From, MaxTXID: f.To, Size: f.Size, CreatedAt: f.At}
}

// WriteLTXFile stores a staged file in level 0. That includes the first one, which Litestream
// sends to the level of snapshots.
func (c *client) WriteLTXFile(ctx context.Context, _ int, _, to ltx.TXID, r io.Reader) (*ltx.FileInfo, error) {
	a := c.archive
	staged, ok := r.(*os.File)
	if !ok {
		return nil, errors.ErrUnsupported // storeSnapshot stores the snapshots
	}
	fi, err := staged.Stat()
	if err != nil {
		return nil, err
	}
	if err := a.makeRoom(ctx, fi.Size()); err != nil {
		return nil, err
	}
	f, err := a.store(ctx, a.folder, 0, staged)
	if err != nil {
		return nil, err
	}
	c.stored(to)
	return infoOf(f), nil
}

// OpenLTXFile is never called: after ensureBase, the staged files are not behind the chain.
func (c *client) OpenLTXFile(context.Context, int, ltx.TXID, ltx.TXID, int64, int64) (io.ReadCloser, error) {
	return nil, errors.ErrUnsupported
}

// DeleteLTXFiles is never called: package retention decides what is removed.
func (c *client) DeleteLTXFiles(context.Context, []*ltx.FileInfo) error { return errors.ErrUnsupported }

// DeleteAll is never called either.
func (c *client) DeleteAll(context.Context) error { return errors.ErrUnsupported }

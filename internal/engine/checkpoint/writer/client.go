package writer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/benbjohnson/litestream"
	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
)

// client stores Litestream's files in a chain. No other process writes to the
// chain of an incarnation, so client lists its files only once.
type client struct {
	in     storage.Storage
	folder string            // folder of the incarnation
	state  string            // local directory for temporary files
	merged func(to ltx.TXID) // called after files up to a transaction were merged
	// removed is called with the result of each removal of old checkpoints, and returns
	// it.
	removed func(context.Context, removal, error) error

	mu    sync.Mutex
	files map[int][]*ltx.FileInfo // by level, sorted; nil until listed
}

var _ litestream.ReplicaClient = (*client)(nil)

func (c *client) Type() string               { return "firebreak" }
func (c *client) Init(context.Context) error { return nil }
func (c *client) SetLogger(*slog.Logger)     {}

// list returns the files by level. The caller holds mu.
func (c *client) list(ctx context.Context) (map[int][]*ltx.FileInfo, error) {
	if c.files != nil {
		return c.files, nil
	}
	listed, err := c.in.List(ctx, c.folder+"/ltx")
	if err != nil {
		return nil, err
	}
	c.files = map[int][]*ltx.FileInfo{}
	for _, f := range listed {
		if n, ok := chain.ParseName(f.Name); ok {
			c.files[n.Level] = append(c.files[n.Level], &ltx.FileInfo{Level: n.Level, MinTXID: n.From, MaxTXID: n.To, Size: f.Size, CreatedAt: n.At})
		}
	}
	for _, files := range c.files {
		slices.SortFunc(files, inOrder)
	}
	return c.files, nil
}

func inOrder(a, b *ltx.FileInfo) int {
	return cmp.Or(cmp.Compare(a.MinTXID, b.MinTXID), cmp.Compare(a.MaxTXID, b.MaxTXID))
}

func (c *client) nameOf(f *ltx.FileInfo) string {
	return c.folder + "/" + chain.Name{Level: f.Level, From: f.MinTXID, To: f.MaxTXID, At: f.CreatedAt, Size: f.Size}.String()
}

func (c *client) LTXFiles(ctx context.Context, level int, seek ltx.TXID, _ bool) (ltx.FileIterator, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	files, err := c.list(ctx)
	if err != nil {
		return nil, err
	}
	var out []*ltx.FileInfo
	for _, f := range files[level] {
		if f.MinTXID >= seek {
			out = append(out, f)
		}
	}
	return ltx.NewFileInfoSliceIterator(out), nil
}

func (c *client) find(ctx context.Context, level int, from, to ltx.TXID) (*ltx.FileInfo, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	files, err := c.list(ctx)
	if err != nil {
		return nil, err
	}
	for _, f := range files[level] {
		if f.MinTXID == from && f.MaxTXID == to {
			return f, nil
		}
	}
	return nil, os.ErrNotExist
}

func (c *client) OpenLTXFile(ctx context.Context, level int, from, to ltx.TXID, offset, size int64) (io.ReadCloser, error) {
	f, err := c.find(ctx, level, from, to)
	if err != nil {
		return nil, err
	}
	r, err := c.in.Read(ctx, c.nameOf(f), offset)
	if err != nil || size == 0 {
		return r, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(r, size), r}, nil
}

// WriteLTXFile first copies a stream to a local file. Litestream produces a
// checkpoint of the whole database while it reads the database, which keeps the WAL
// from restarting; a slow storage must not prolong that.
func (c *client) WriteLTXFile(ctx context.Context, level int, from, to ltx.TXID, r io.Reader) (_ *ltx.FileInfo, err error) {
	whole, ok := r.(*os.File)
	if !ok {
		whole, err = os.CreateTemp(c.state, "send-*.tmp") // Litestream removes these files after a crash
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, whole.Close(), os.Remove(whole.Name())) }()
		if _, err := io.Copy(whole, r); err != nil {
			return nil, err
		}
	}
	fi, err := whole.Stat()
	if err != nil {
		return nil, err
	}
	head, _, err := ltx.DecodeHeader(io.NewSectionReader(whole, 0, fi.Size()))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", whole.Name(), err)
	}
	f := &ltx.FileInfo{Level: level, MinTXID: from, MaxTXID: to, Size: fi.Size(), CreatedAt: time.UnixMilli(head.Timestamp).UTC()}
	if err := c.in.Write(ctx, c.nameOf(f), whole, f.Size); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.files != nil {
		files := slices.DeleteFunc(c.files[level], func(x *ltx.FileInfo) bool { return inOrder(x, f) == 0 })
		c.files[level] = append(files, f)
		slices.SortFunc(c.files[level], inOrder)
	}
	if level == 1 {
		c.merged(to)
	}
	return f, nil
}

func (c *client) DeleteLTXFiles(ctx context.Context, files []*ltx.FileInfo) error {
	if len(files) == 0 { // Litestream asks for this too; its success must not end an alarm
		return nil
	}
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = c.nameOf(f)
	}
	if err := c.removed(ctx, oldFiles, c.in.Remove(ctx, names...)); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range files {
		if c.files == nil {
			break
		}
		c.files[f.Level] = slices.DeleteFunc(c.files[f.Level], func(x *ltx.FileInfo) bool { return inOrder(x, f) == 0 })
	}
	return nil
}

func (c *client) DeleteAll(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files = nil
	return c.in.RemoveAll(ctx, c.folder)
}

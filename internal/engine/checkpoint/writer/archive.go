package writer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/superfly/ltx"
	"golang.org/x/sync/semaphore"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
)

// archive is the checkpoints of one node in the storage. No other process adds to the chain of an
// incarnation, but somebody may delete from it: see missing.go. Safe for concurrent use.
type archive struct {
	// Set by newCheckpointer, then constant.
	order  checkpoint.Order
	in     storage.Storage
	folder string // of the running incarnation
	local  bool   // the storage is a directory
	// removed is called with the result of each removal of old checkpoints, and returns it.
	removed func(context.Context, removal, error) error
	spaceOf func(path string) mount.Space // a test replaces it
	changer *semaphore.Weighted           // size 1; held while a step of package retention is chosen and applied

	mu       sync.Mutex
	own      []retention.File
	earlier  [][]retention.File   // chains of earlier incarnations, the newest first
	stuck    map[string]time.Time // by path: when a merge of the file may be tried again
	newest   ltx.TXID             // the last transaction that was stored, even if its file is gone
	lostAt   time.Time            // when that transaction was last found not to be restorable; zero if never
	storedAt time.Time            // when that transaction was stored, or else when the child started
}

// listOwn lists the chain of the running incarnation.
func (a *archive) listOwn(ctx context.Context) error {
	files, err := a.list(ctx)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.own = files
	a.newest = retention.Newest(files)
	return nil
}

// listEarlier lists the chains of earlier incarnations, and returns the folders of those without files.
// It makes one list of them all, because a crash loop leaves hundreds.
func (a *archive) listEarlier(ctx context.Context) (empty []string, _ error) {
	starts, err := chain.Incarnations(ctx, a.in, a.order.Writer.Node)
	starts = slices.DeleteFunc(starts, func(w record.Incarnation) bool { return w == a.order.Writer })
	var listed []storage.File
	if len(starts) > 0 {
		listed, err = a.in.List(ctx, path.Dir(a.folder))
	}
	if err != nil {
		return nil, err
	}
	byFolder := map[string][]storage.File{}
	for _, f := range listed {
		folder, _, _ := strings.Cut(f.Name, "/ltx/")
		byFolder[folder] = append(byFolder[folder], f)
	}
	var chains [][]retention.File
	for _, w := range starts {
		folder := chain.Folder(w)
		if files := intact(byFolder[folder], folder, w.Boot); len(files) > 0 {
			chains = append(chains, files)
		} else if len(byFolder[folder]) == 0 {
			empty = append(empty, folder)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.earlier = chains
	return empty, nil
}

// list lists the files of the running incarnation.
func (a *archive) list(ctx context.Context) ([]retention.File, error) {
	listed, err := a.in.List(ctx, a.folder+"/ltx")
	return intact(listed, a.folder, a.order.Writer.Boot), err
}

// intact parses the list of a chain. It leaves out truncated files, so that they never replace intact ones.
func intact(listed []storage.File, folder string, boot uint64) (out []retention.File) {
	for _, f := range listed {
		n, ok := chain.ParseName(f.Name)
		if ok && n.Size < 0 { // its name has no size
			n.Size = f.Size
			n.At = time.Unix(int64(boot), 0)
		}
		if ok && n.Size == f.Size {
			out = append(out, retention.File{Name: n, Folder: folder, Path: f.Name})
		}
	}
	return out
}

// drop removes the chains of earlier incarnations.
func (a *archive) drop(ctx context.Context, folders ...string) error {
	for _, folder := range folders {
		if err := a.in.RemoveAll(ctx, folder); err != nil {
			return a.removed(ctx, oldChains, fmt.Errorf("remove old checkpoints: %w", err))
		}
		a.mu.Lock()
		a.earlier = slices.DeleteFunc(a.earlier, func(files []retention.File) bool { return files[0].Folder == folder })
		a.mu.Unlock()
	}
	return a.removed(ctx, oldChains, nil)
}

func (a *archive) forget(paths map[string]bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.own = slices.DeleteFunc(a.own, func(f retention.File) bool { return paths[f.Path] })
}

// ownFiles returns a copy of the list of the running incarnation's files.
func (a *archive) ownFiles() []retention.File {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.markStuck(a.own)
}

// earlierFiles returns a copy of the lists of the earlier incarnations' files.
func (a *archive) earlierFiles() (out [][]retention.File) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, files := range a.earlier {
		out = append(out, a.markStuck(files))
	}
	return out
}

// markStuck returns a copy of files in which Stuck is set. The caller holds mu.
func (a *archive) markStuck(files []retention.File) []retention.File {
	out := slices.Clone(files)
	now := time.Now()
	for i := range out {
		out[i].Stuck = now.Before(a.stuck[out[i].Path])
	}
	return out
}

// used returns the size of all listed files.
func (a *archive) used() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	sum := retention.Bytes(a.own)
	for _, files := range a.earlier {
		sum += retention.Bytes(files)
	}
	return sum
}

// create lets `write` fill a temporary file in a local directory, and stores that file.
func (a *archive) create(ctx context.Context, dir, folder string, level int, write func(io.Writer) error) (_ retention.File, err error) {
	temp, err := os.CreateTemp(dir, "send-*"+storage.Unfinished)
	if err != nil {
		return retention.File{}, err
	}
	defer func() { err = errors.Join(err, temp.Close(), os.Remove(temp.Name())) }()
	if err := write(temp); err != nil {
		return retention.File{}, err
	}
	return a.store(ctx, folder, level, temp)
}

// store adds a local file to a chain.
func (a *archive) store(ctx context.Context, folder string, level int, from *os.File) (retention.File, error) {
	fi, err := from.Stat()
	if err != nil {
		return retention.File{}, err
	}
	head, _, err := ltx.DecodeHeader(io.NewSectionReader(from, 0, fi.Size()))
	if err != nil {
		return retention.File{}, fmt.Errorf("read %s: %w", from.Name(), err)
	}
	name := chain.Name{Level: level, From: head.MinTXID, To: head.MaxTXID, At: time.UnixMilli(head.Timestamp).UTC(), Size: fi.Size()}
	f := retention.File{Name: name, Folder: folder, Path: folder + "/" + name.String()}
	if err := a.in.Write(ctx, f.Path, from, f.Size); err != nil {
		return retention.File{}, err
	}
	if folder == a.folder {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.own = slices.DeleteFunc(a.own, func(x retention.File) bool { return x.Path == f.Path })
		a.own = append(a.own, f)
		if f.To > a.newest {
			a.newest = f.To
			a.storedAt = time.Now()
		}
	}
	return f, nil
}

// remove removes files of one chain.
func (a *archive) remove(ctx context.Context, files []retention.File) error {
	if len(files) == 0 { // this success must not end an alarm
		return nil
	}
	var paths []string
	gone := map[string]bool{}
	for _, f := range files {
		paths = append(paths, f.Path)
		gone[f.Path] = true
	}
	if err := a.removed(ctx, oldFiles, a.in.Remove(ctx, paths...)); err != nil {
		return err
	}
	a.forget(gone)
	return nil
}

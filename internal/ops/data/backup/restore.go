package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Config says which checkpoint to restore.
type Config struct {
	Source
	At       time.Time      // the last checkpoint at or before this time; zero means the newest
	As       string         // node that will use the database; empty means the node that made the checkpoint
	Progress chain.Progress // called while files are read; may be nil

	readAll bool // read every file, including those that At does not need
	random  bool // pick a random incarnation
}

// Restored describes a database that was restored and found sound.
type Restored struct {
	Fleet    string    `json:"fleet"`
	Cluster  string    `json:"cluster"`
	Node     string    `json:"node"`
	Rows     int64     `json:"rows"`
	Withheld int64     `json:"withheld"`
	Unread   []string  `json:"unread,omitempty"`
	Moment   time.Time `json:"moment"` // time of the restored checkpoint
	Last     time.Time `json:"last"`   // time of the latest checkpoint
}

// Restore restores the database into a temporary file, checks it and prepares
// it for its node. Only then does it move the file to `to`, which must not exist.
func Restore(ctx context.Context, cfg Config, to string) (_ Restored, err error) {
	if _, err := os.Lstat(to); err == nil {
		return Restored{}, fmt.Errorf("%s already exists: choose another file name, or move that file away", to)
	}
	from, err := cfg.pickChain(ctx)
	if err != nil {
		return Restored{}, err
	}
	part := to + ".part"
	moment, err := from.files.Restore(ctx, cfg.At, part, cfg.Progress)
	if err != nil {
		if u, ok := errors.AsType[*chain.NotRestorableError](err); ok && !u.Damaged {
			err = exit.With(exit.NotFound, err)
		}
		return Restored{}, withExitCode(err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(part)) }()
	if cfg.readAll {
		if err := from.files.ReadAll(ctx, cfg.Progress); err != nil {
			return Restored{}, withExitCode(err)
		}
		if err := Damage(from); err != nil {
			return Restored{}, fmt.Errorf("%w\nthe state at %s can still be restored", err, TimeText(moment))
		}
	}
	s, err := sqlite.Strip(ctx, part, record.Node(cfg.As), table.All())
	if err == nil && s.Owner.Cluster == "global" {
		s, err = sqlite.Strip(ctx, part, record.Node(cfg.As), global.ListTables())
	}
	if err != nil {
		return Restored{}, err
	}
	if err := errors.Join(dbfile.LeaveLog(to), os.Rename(part, to)); err != nil {
		return Restored{}, err
	}
	return Restored{
		Fleet: s.Owner.Fleet, Cluster: s.Owner.Cluster, Node: string(s.Owner.Node),
		Rows: s.Rows, Withheld: s.Withheld, Unread: s.Unread, Moment: moment, Last: from.Last,
	}, nil
}

// pickChain returns the newest chain that begins at or before cfg.At.
func (cfg Config) pickChain(ctx context.Context) (Chain, error) {
	in, starts, err := cfg.open(ctx)
	if err != nil {
		return Chain{}, err
	}
	if cfg.random {
		rand.Shuffle(len(starts), func(i, j int) { starts[i], starts[j] = starts[j], starts[i] })
	}
	var oldest Chain
	for _, start := range starts {
		c, err := openChain(ctx, in, start)
		if err != nil {
			return Chain{}, err
		}
		if c.files.Empty() {
			continue
		}
		if cfg.At.IsZero() || !c.files.EarliestTime().After(cfg.At) {
			return c, nil
		}
		oldest = c
	}
	if oldest.files == nil {
		return Chain{}, cfg.noCopies(ctx, in)
	}
	return Chain{}, exit.With(exit.NotFound,
		fmt.Errorf("the earliest checkpoint of node %q is from %s", cfg.Node, TimeText(oldest.First)))
}

// Verify restores a checkpoint into a temporary directory, and reads every file of its chain.
func Verify(ctx context.Context, cfg Config) (Restored, error) {
	cfg.readAll = true
	return restoreTemporarily(ctx, cfg, "")
}

// Drill restores the newest checkpoint of a random incarnation into a temporary directory below scratch.
// An empty scratch means the host's directory for temporary files.
func Drill(ctx context.Context, from Source, scratch string) (Restored, error) {
	restored, err := restoreTemporarily(ctx, Config{Source: from, random: true}, scratch)
	if errors.Is(err, syscall.ENOSPC) {
		err = exit.With(exit.Unanswered, err) // a full disk says nothing about the checkpoint
	}
	return restored, err
}

// restoreTemporarily restores into a temporary directory, and then removes it.
func restoreTemporarily(ctx context.Context, cfg Config, scratch string) (Restored, error) {
	tmp, err := os.MkdirTemp(scratch, "firebreak-verify-")
	if err != nil {
		return Restored{}, err
	}
	restored, err := Restore(ctx, cfg, filepath.Join(tmp, "node.db"))
	return restored, errors.Join(err, os.RemoveAll(tmp))
}

// RestoreForReseed restores a checkpoint for a region node: see region.Config. If there is no
// such checkpoint, the error is fs.ErrNotExist.
func RestoreForReseed(ctx context.Context, from region.Copy, as record.Node, to string) (region.Copy, error) {
	cfg := Config{Source: Source{Dir: from.Storage, Node: from.Node}, At: from.Before.UTC(), As: string(as)}
	r, err := Restore(ctx, cfg, to)
	from.TakenAt, from.Fleet, from.Cluster, from.Rows = r.Moment, r.Fleet, r.Cluster, r.Rows
	if exit.Code(err) == exit.NotFound {
		err = notExistError{err}
	}
	return from, err
}

// notExistError makes errors.Is(err, fs.ErrNotExist) true, for callers that do
// not know exit codes.
type notExistError struct{ error }

func (notExistError) Is(target error) bool { return target == fs.ErrNotExist }

func (e notExistError) Unwrap() error { return e.error }

// Package backup lists, verifies and restores the checkpoints of nodes, and makes single copies of a
// database. It reads the storage directly, so no node has to run.
//
// Errors have exit codes: NotFound if the node or the point in time has no checkpoint, and Unanswered if
// the storage does not answer. Damage is an error without a code of its own.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Source says where checkpoints are.
type Source struct {
	Dir  string // address of the storage: a directory, or s3://BUCKET/PREFIX
	Node string // node that made the checkpoints; empty means all nodes
}

// Chain describes the checkpoints of one incarnation of a node.
type Chain struct {
	Node   string    `json:"node"`
	Boot   uint64    `json:"boot"`
	Bits   string    `json:"bits"`
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
	Damage []string  `json:"damage,omitempty"` // truncated and missing files

	Thinned []chain.Gap `json:"thinned,omitempty"` // periods whose checkpoints were given up to free space

	files *chain.Chain
}

// List returns the chains that have checkpoints, for each node the newest first.
func List(ctx context.Context, from Source) ([]Chain, error) {
	in, starts, err := from.open(ctx)
	if err != nil {
		return nil, err
	}
	var all []Chain
	for _, start := range starts {
		c, err := openChain(ctx, in, start)
		if err != nil {
			return nil, err
		}
		if !c.files.Empty() {
			all = append(all, c)
		}
	}
	if len(all) == 0 {
		return nil, from.noCopies(ctx, in)
	}
	return all, nil
}

// Damage returns an error that names the damaged files of some chains, or nil if there are none.
func Damage(chains ...Chain) error {
	const most = 10
	var files []string
	for _, c := range chains {
		files = append(files, c.files.Damage()...)
	}
	switch n := len(files); {
	case n == 0:
		return nil
	case n > most:
		files = append(files[:most], fmt.Sprintf("and %d others", n-most))
	}
	return fmt.Errorf("damaged checkpoints:\n%s", strings.Join(files, "\n"))
}

// open returns the storage and its incarnations, for each node the newest first.
func (s Source) open(ctx context.Context) (storage.Storage, []record.Incarnation, error) {
	at, err := address.Parse(s.Dir)
	if err != nil {
		return nil, nil, exit.Usagef("--dir: %w", err)
	}
	if _, err := os.Stat(at.Dir); !at.Remote() && errors.Is(err, fs.ErrNotExist) {
		return nil, nil, exit.With(exit.NotFound, fmt.Errorf("there is no directory %s", s.Dir))
	}
	in := storage.Open(at)
	starts, err := chain.Incarnations(ctx, in, record.Node(s.Node))
	return in, starts, withExitCode(err)
}

// noCopies returns the error that there are no checkpoints. It names the nodes that
// have some.
func (s Source) noCopies(ctx context.Context, in storage.Storage) error {
	text := in.Path("") + " has no checkpoints"
	if s.Node != "" {
		text += fmt.Sprintf(" of node %q", s.Node)
		var others []string
		starts, err := chain.Incarnations(ctx, in, "")
		for _, start := range starts {
			others = append(others, string(start.Node))
		}
		if err == nil && len(others) > 0 {
			text += ": it has checkpoints of " + strings.Join(slices.Compact(others), ", ")
		}
	}
	return exit.With(exit.NotFound, errors.New(text))
}

func openChain(ctx context.Context, in storage.Storage, start record.Incarnation) (Chain, error) {
	files, err := chain.Open(ctx, in, chain.Folder(start))
	if err != nil {
		return Chain{}, withExitCode(err)
	}
	first, last := files.Span()
	return Chain{
		Node: string(start.Node), Boot: start.Boot, Bits: fmt.Sprintf("%016x", start.Bits),
		First: first, Last: last, Damage: files.Damage(), Thinned: files.Thinned(), files: files,
	}, nil
}

// withExitCode adds the exit code for a storage that does not answer.
func withExitCode(err error) error {
	if storage.Unreachable(err) {
		return exit.With(exit.Unanswered, err)
	}
	return err
}

// TimeText formats the time of a checkpoint as --at accepts it, and the zero time as a dash.
func TimeText(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return chain.FormatTime(t)
}

// Package chain reads the checkpoints of a database that one incarnation of a node
// has made. It finds which points in time can be restored and which files are
// damaged or missing, and restores the database.
//
// A chain is a folder of files in Litestream's format (LTX). Each file has the
// pages that a range of transactions changed. Every transaction is in several
// files: files for a second, for half a minute and for an hour, and checkpoints of
// the whole database. So a damaged file loses only the points in time that no
// other file has. A directory that is short of space keeps no such duplicates: see package
// retention. The name of each file contains the time of its last
// transaction, so a chain can be moved with any tool.
//
// The file complete.json says up to which time and transaction the checkpoints were
// complete. It distinguishes a node that wrote nothing from one whose latest
// checkpoints are lost.
package chain

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/superfly/ltx"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
)

// Complete is the content of complete.json.
type Complete struct {
	Transaction uint64    `json:"transaction"` // the last copied transaction
	At          time.Time `json:"at"`          // everything written before this time is in the chain
}

const completeFile = "complete.json"

// WriteComplete writes complete.json into the folder of an incarnation.
func WriteComplete(ctx context.Context, in storage.Storage, folder string, c Complete) error {
	b, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return in.Write(ctx, folder+"/"+completeFile, bytes.NewReader(b), int64(len(b)))
}

// maxCopyAge is the accepted difference between the requested time and the latest
// checkpoint. Checkpoints are made about once a second.
const maxCopyAge = 5 * time.Second

// Chain is the list of files of one incarnation.
type Chain struct {
	in          storage.Storage
	folder      string
	files       []*file // sorted by last transaction; if equal, the file with the most transactions first
	complete    Complete
	completeErr error // why complete.json cannot be read; nil if it can
}

// parallelInspections is how many files are examined in parallel.
const parallelInspections = 16

// Open lists the files of an incarnation.
func Open(ctx context.Context, in storage.Storage, folder string) (*Chain, error) {
	c := &Chain{in: in, folder: folder}
	// Read complete.json before the list: a file that is written in between is
	// then listed.
	if err := c.readComplete(ctx); err != nil {
		return nil, fmt.Errorf("read checkpoints: %w", err)
	}
	listed, err := in.List(ctx, folder+"/ltx")
	if err != nil {
		return nil, fmt.Errorf("read checkpoints: %w", err)
	}
	looks, looking := errgroup.WithContext(ctx)
	looks.SetLimit(parallelInspections)
	for _, l := range listed {
		n, ok := ParseName(l.Name)
		if !ok {
			continue
		}
		f := &file{in: in, name: l.Name, level: n.Level, size: l.Size, from: n.From, to: n.To, at: n.At}
		c.files = append(c.files, f)
		switch {
		case n.Size < 0:
			looks.Go(func() error {
				if f.damage = f.inspect(looking); storage.Unreachable(f.damage) {
					return f.damage
				}
				return nil
			})
		case n.Size != l.Size:
			f.damage = errCut
		}
	}
	if err := looks.Wait(); err != nil {
		return nil, fmt.Errorf("read checkpoints: %w", err)
	}
	slices.SortFunc(c.files, func(a, b *file) int {
		return cmp.Or(cmp.Compare(a.to, b.to), cmp.Compare(a.from, b.from), cmp.Compare(a.name, b.name))
	})
	return c, nil
}

func (c *Chain) readComplete(ctx context.Context) error {
	name := c.folder + "/" + completeFile
	r, err := c.in.Read(ctx, name, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var b []byte
	if err == nil {
		b, err = io.ReadAll(r)
		_ = r.Close()
	}
	if storage.Unreachable(err) {
		return err
	}
	if err == nil {
		err = json.Unmarshal(b, &c.complete)
	}
	if err != nil {
		c.completeErr = fmt.Errorf("%s, which records the latest checkpoint, is damaged: %w; move it away to restore from the remaining files", c.in.Path(name), err)
	}
	return nil
}

// Empty reports whether nothing was ever copied.
func (c *Chain) Empty() bool { return len(c.files) == 0 && c.complete.Transaction == 0 }

// EarliestTime returns the earliest time of all files, including damaged ones;
// zero if there is none.
func (c *Chain) EarliestTime() (at time.Time) {
	for _, f := range c.files {
		if !f.at.IsZero() && (at.IsZero() || f.at.Before(at)) {
			at = f.at
		}
	}
	return at
}

// state is a state of the database that can be restored.
type state struct {
	to ltx.TXID
	at time.Time
}

// states lists what can be restored, oldest first.
func (c *Chain) states() (out []state) {
	for _, f := range c.files {
		var last state
		if len(out) > 0 {
			last = out[len(out)-1]
		}
		switch {
		case f.damage != nil || f.from > last.to+1:
		case f.to > last.to:
			out = append(out, state{f.to, f.at})
		case f.at.Before(last.at): // checkpoints of the whole database have the time of the checkpoint instead of the last write
			out[len(out)-1].at = f.at
		}
	}
	return out
}

// lastKnown returns the last transaction that any file or complete.json mentions.
func (c *Chain) lastKnown() ltx.TXID {
	last := ltx.TXID(c.complete.Transaction)
	if len(c.files) > 0 {
		last = max(last, c.files[len(c.files)-1].to)
	}
	return last
}

// Span returns the first and the last time that can be restored. Both are zero
// if there is none.
func (c *Chain) Span() (first, last time.Time) {
	for _, s := range c.states() {
		if first.IsZero() {
			first = s.at
		}
		last = s.at
	}
	return first, last
}

// Gap is a period in which the checkpoints were thinned. Only its two ends can be restored.
type Gap struct {
	After  time.Time `json:"after"`
	Before time.Time `json:"before"`
}

// Thinned returns the periods whose checkpoints were given up to free space, oldest first.
func (c *Chain) Thinned() (out []Gap) {
	ends := map[ltx.TXID]bool{}
	for _, f := range c.files {
		if f.level == ThinnedLevel {
			ends[f.to] = true
		}
	}
	states := c.states()
	for i := 1; i < len(states); i++ {
		if ends[states[i].to] && states[i].to > states[i-1].to+1 {
			out = append(out, Gap{After: states[i-1].at, Before: states[i].at})
		}
	}
	return out
}

// Damage lists the damaged and missing files, each with the reason.
func (c *Chain) Damage() (out []string) {
	if c.completeErr != nil {
		out = append(out, c.completeErr.Error())
	}
	for _, f := range c.files {
		if f.damage != nil {
			out = append(out, f.String())
		}
	}
	byStart := slices.Clone(c.files)
	slices.SortFunc(byStart, func(a, b *file) int { return cmp.Compare(a.from, b.from) })
	var covered ltx.TXID
	for _, f := range byStart {
		if f.from > covered+1 {
			out = append(out, c.missing(covered+1).String())
		}
		covered = max(covered, f.to)
	}
	if covered < c.lastKnown() {
		out = append(out, c.missing(covered+1).String())
	}
	return out
}

// missing returns a placeholder for the missing file of one transaction.
func (c *Chain) missing(n ltx.TXID) *file {
	return &file{in: c.in, name: c.folder + "/ltx/0/" + strings.TrimSuffix(ltx.FormatFilename(n, n), ".ltx"), from: n, to: n, damage: errMissing}
}

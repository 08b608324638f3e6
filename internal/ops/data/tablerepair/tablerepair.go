// Package tablerepair asks a node to return users' tables to an earlier moment, or to preview that.
// Package region/internal/database/tablerestore describes what the node does.
package tablerepair

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Config says what to restore.
type Config struct {
	Tables      []string
	At          time.Time // the last checkpoint at or before this time is used
	From        string    // address of the checkpoints, as the node reaches it; empty means its own
	Write       bool      // otherwise nothing changes
	DeleteNewer bool      // delete the rows that the checkpoint lacks
	AllowMissed bool      // use a checkpoint that lacks writes from before At
}

// Result says how the tables differed from the checkpoint. Scripts rely on its keys.
type Result struct {
	Node         string    `json:"node"`
	CheckpointOf string    `json:"checkpoint_of"`
	Moment       time.Time `json:"moment"`
	Written      bool      `json:"written"`
	DeleteNewer  bool      `json:"delete_newer"`
	UndoAt       time.Time `json:"undo_at,omitzero"`
	Tables       []Table   `json:"tables"`
}

// Table is the result for one table.
type Table struct {
	Table          string    `json:"table"`
	Returned       Rows      `json:"returned"`
	Changed        Rows      `json:"changed"`
	Newer          Rows      `json:"newer"`
	Refused        Rows      `json:"refused"`
	RefusedWhy     string    `json:"refused_why,omitempty"`
	Unchanged      uint64    `json:"unchanged"`
	AddedColumns   []string  `json:"added_columns,omitempty"`
	DroppedColumns []string  `json:"dropped_columns,omitempty"`
	OtherWorkers   []string  `json:"other_workers,omitempty"`
	Missed         uint64    `json:"missed"`
	MissedSince    time.Time `json:"missed_since,omitzero"`
}

// Rows counts rows, and has the primary keys of the first few.
type Rows struct {
	Count uint64   `json:"count"`
	Keys  []string `json:"keys"`
}

// Run asks the client's region node. There is no time limit. Rows that are left out are no error of
// Run: see Result.Err.
func Run(ctx context.Context, c *client.Client, cfg Config) (result Result, err error) {
	err = c.Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		answer, err := conn.Region().RestoreTables(ctx, &regionpb.RestoreTablesRequest{
			Tables: cfg.Tables, AtUnixMs: cfg.At.UnixMilli(), From: cfg.From,
			Write: cfg.Write, DeleteNewer: cfg.DeleteNewer, AllowMissed: cfg.AllowMissed,
		})
		result = resultOf(cfg, answer)
		return explain(cfg, err)
	})
	return result, err
}

// explain adds the remedy to an error of the node.
func explain(cfg Config, err error) error {
	switch code := status.Code(err); {
	case code == codes.NotFound:
		return client.NotFound(err)
	case cfg.Write && (code == codes.Unavailable || code == codes.Canceled):
		// The exit code for "no answer" would say that nothing has happened.
		return fmt.Errorf("the restore was interrupted (%s): the rows written so far stay; run the command again to continue",
			status.Convert(err).Message())
	case code == codes.FailedPrecondition:
		return client.PlainError(err)
	}
	return err
}

func resultOf(cfg Config, answer *regionpb.RestoreTablesResponse) Result {
	r := Result{
		Node: answer.GetNode(), CheckpointOf: answer.GetCheckpointOf(), Moment: time.UnixMilli(answer.GetMomentUnixMs()).UTC(),
		Written: cfg.Write, DeleteNewer: cfg.DeleteNewer,
	}
	for _, t := range answer.GetTables() {
		r.Tables = append(r.Tables, Table{
			Table: t.GetTable(), Returned: rowsOf(t.GetReturned()), Changed: rowsOf(t.GetChanged()), Newer: rowsOf(t.GetNewer()),
			Refused: rowsOf(t.GetRefused()), RefusedWhy: t.GetRefusedWhy(), Unchanged: t.GetUnchanged(),
			AddedColumns: t.GetAddedColumns(), DroppedColumns: t.GetDroppedColumns(), OtherWorkers: t.GetOtherWorkers(),
			Missed: t.GetMissed(), MissedSince: timeOf(t.GetMissedSinceUnixMs()),
		})
	}
	if cfg.Write && r.Writes() > 0 {
		r.UndoAt = timeOf(answer.GetUndoUnixMs())
	}
	return r
}

// timeOf returns the zero time for zero.
func timeOf(unixMS int64) time.Time {
	if unixMS == 0 {
		return time.Time{}
	}
	return time.UnixMilli(unixMS).UTC()
}

func rowsOf(r *regionpb.RestoredRows) Rows {
	return Rows{Count: r.GetCount(), Keys: append([]string{}, r.GetKeys()...)}
}

// Writes returns how many rows the restore has written or deleted, or would.
func (r Result) Writes() (rows uint64) {
	for _, t := range r.Tables {
		rows += t.Returned.Count + t.Changed.Count
		if r.DeleteNewer {
			rows += t.Newer.Count
		}
	}
	return rows
}

// Err names the rows that this node cannot restore. It has the exit code for a partial result.
func (r Result) Err() error {
	var errs []error
	for _, t := range r.Tables {
		if t.Refused.Count > 0 {
			errs = append(errs, fmt.Errorf("table %s has refused %d rows (%s), such as %s: write them with 'firebreak exec'",
				t.Table, t.Refused.Count, t.RefusedWhy, strings.Join(t.Refused.Keys, "; ")))
		}
		if len(t.OtherWorkers) > 0 {
			errs = append(errs, fmt.Errorf("table %s is owned by workers, so %s can restore only its own rows: run the command on %s too",
				t.Table, r.Node, strings.Join(t.OtherWorkers, ", ")))
		}
	}
	if len(errs) == 0 {
		return nil
	}
	return exit.With(exit.Partial, errors.Join(errs...))
}

package tablerepair_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/data/tablerepair"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// node gives one answer to every restore.
type node struct {
	regionpb.UnimplementedRegionServiceServer
	table *regionpb.RestoredTable
	err   error
}

func (n *node) RestoreTables(context.Context, *regionpb.RestoreTablesRequest) (*regionpb.RestoreTablesResponse, error) {
	return &regionpb.RestoreTablesResponse{Node: "w1", UndoUnixMs: 1000, Tables: []*regionpb.RestoredTable{n.table}}, n.err
}

func run(t *testing.T, n *node, cfg tablerepair.Config) (tablerepair.Result, error) {
	f := fleettest.New(t)
	cfg.Tables = []string{"flags"}
	cfg.At = time.Unix(1, 0)
	return tablerepair.Run(t.Context(), f.Client(identity.Operator, client.Settings{Node: f.ServeRegion(n)}), cfg)
}

func TestEachFailureHasItsRemedyAndExitCode(t *testing.T) {
	for _, c := range []struct {
		node *node
		code int
		says string
	}{
		{&node{err: status.Error(codes.Unimplemented, "unknown method")}, exit.Failed, "upgrade Firebreak there"},
		{&node{err: status.Error(codes.Unavailable, "EOF")}, exit.Failed, "run the command again"},
		{&node{err: status.Error(codes.NotFound, "no checkpoint")}, exit.NotFound, "no checkpoint"},
		{&node{err: status.Error(codes.FailedPrecondition, "free some space")}, exit.Failed, "free some space"},
		{&node{table: &regionpb.RestoredTable{OtherWorkers: []string{"w2", "w3"}}}, exit.Partial, "run the command on w2, w3 too"},
		{&node{table: &regionpb.RestoredTable{Refused: &regionpb.RestoredRows{Count: 1, Keys: []string{"'a'"}}}}, exit.Partial, "such as 'a'"},
	} {
		result, err := run(t, c.node, tablerepair.Config{Write: true})
		if err == nil {
			err = result.Err()
		}
		if exit.Code(err) != c.code || !strings.Contains(err.Error(), c.says) {
			t.Errorf("want %q and exit code %d, got %d: %v", c.says, c.code, exit.Code(err), err)
		}
	}
}

func TestOnlyARestoreThatHasWrittenCanBeUndone(t *testing.T) {
	n := &node{table: &regionpb.RestoredTable{Newer: &regionpb.RestoredRows{Count: 2}}}
	for _, cfg := range []tablerepair.Config{{DeleteNewer: true}, {Write: true}, {Write: true, DeleteNewer: true}} {
		result, err := run(t, n, cfg)
		if err != nil || result.UndoAt.IsZero() == (cfg.Write && cfg.DeleteNewer) {
			t.Errorf("%+v: %+v, %v", cfg, result, err)
		}
	}
}

// Package status describes a region node to operators: as an answer to a request for
// status, from a client or from a peer, and as gauges that are computed at each scrape.
package status

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/readiness"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// Config configures a Service. All fields are required.
type Config struct {
	// Constant has the fields that never change while the node runs, among them its name.
	Constant *regionv1.StatusResponse
	DB       *sqlite.DB
	Index    *watch.Hub
	Facts    *facts.Monitor
	Peers    *Peers
	// Describe sets the fields that the other parts of the node know.
	Describe func(*regionv1.StatusResponse)
	// Members lists the other nodes of the region.
	Members func(context.Context) []*regionv1.Member
	// CatchUp waits a few seconds for what the given nodes have received.
	CatchUp func(context.Context, []record.Node) (readiness.Progress, error)
	// Alarms lists the problems that need an operator.
	Alarms func(sqlite.Stats) alarm.Findings
	// BulkRemoved returns the number of machines of the current bulk removal; 0 if there is none.
	BulkRemoved func() int
	// ShortApps returns the first apps that are short of healthy machines, and the number of all.
	ShortApps func() ([]*regionv1.ShortApp, uint32)
	// TryGlobals connects to the global nodes. It returns within seconds.
	TryGlobals func() regionv1.GlobalContact
}

// Service answers requests for status, and is a [prometheus.Collector]. Safe for concurrent
// use.
type Service struct {
	cfg     Config
	changes atomic.Uint64 // changesets applied to the index since the start
}

// New returns a service.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// CountChange counts a changeset that was applied to the index.
func (s *Service) CountChange() { s.changes.Add(1) }

// Status describes this node or another one of its region. On request it adds a short
// status of all nodes.
func (s *Service) Status(ctx context.Context, req *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	if req.GetNode() != "" && req.GetNode() != s.cfg.Constant.GetNode() {
		return s.cfg.Peers.Of(ctx, record.Node(req.GetNode()))
	}
	out, err := s.withMembers(ctx, req.GetCatchUp())
	if err == nil && req.GetNodes() {
		out.Nodes = s.cfg.Peers.OfAll(ctx)
	}
	if err == nil && req.GetTryGlobals() {
		out.GlobalContact = s.cfg.TryGlobals()
	}
	return out, err
}

// withMembers returns the whole status of this node. On request it first catches up with the live nodes.
func (s *Service) withMembers(ctx context.Context, catchUp bool) (*regionv1.StatusResponse, error) {
	if !catchUp {
		return s.own(ctx, true)
	}
	progress, err := s.cfg.CatchUp(ctx, peer.Live(s.cfg.Peers.Mesh))
	if err != nil {
		return nil, fmt.Errorf("catch up: %w", err)
	}
	out, err := s.own(ctx, true)
	for _, m := range out.GetMembers() {
		answer := progress.Of(record.Node(m.GetNode()))
		m.CaughtUp = new(answer.CaughtUp && answer.Fit)
	}
	return out, err
}

// Answer answers a question with peer.StatusTag.
func (s *Service) Answer(ctx context.Context, _ record.Node, question []byte) ([]byte, error) {
	out, err := s.own(ctx, len(question) > 0 && question[0] == statusWhole)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(out)
}

// own returns the status of this node.
func (s *Service) own(ctx context.Context, withMembers bool) (*regionv1.StatusResponse, error) {
	db, index := s.cfg.DB, s.cfg.Index
	start, stats, root := db.Incarnation(), db.Stats(), db.Received().Digest()
	if stats.Err != nil {
		return nil, fmt.Errorf("count rows: %w", stats.Err)
	}
	out := proto.CloneOf(s.cfg.Constant)
	out.Boot, out.Bits, out.Root = start.Boot, start.Bits, hex.EncodeToString(root[:])
	out.Withheld, out.DatabaseBytes = uint64(stats.Withheld), db.FileBytes()
	for _, rows := range stats.Rows {
		out.Rows += uint64(rows)
	}

	out.Facts = s.cfg.Facts.Facts(s.cfg.Alarms(stats))
	alarms := alarm.FindingsOf(out.Facts)
	out.Alarms, out.AlarmKinds = alarms.Texts(), alarms.Kinds()
	out.DiskFreeBytes = out.Facts.GetDisk().GetFreeBytes()

	// Readiness is read before the index, so that the counts of a node that says that it is
	// ready include what made it ready.
	s.cfg.Describe(out)
	if withMembers {
		out.Members = s.cfg.Members(ctx)
		out.ShortApps, out.ShortAppCount = s.cfg.ShortApps()
		out.HasUserTables = slices.ContainsFunc(db.Tables(), table.IsUsers)
		out.OldestSharedBoot = new(oldestBoot(db.Received().Shared))
	}
	out.Machines, out.Contested, out.Changes = uint64(index.Claims()), uint64(index.Contested()), s.changes.Load()
	out.OwnMachines = new(uint64(index.ClaimsOf(fleet.Worker(out.Node))))
	for _, w := range index.Workers() {
		if w.Draining() {
			out.Draining = append(out.Draining, string(w.Worker))
		}
	}
	return out, ctx.Err()
}

// oldestBoot returns the lowest boot in a vector, or zero if it is empty. Merged entries count as 1.
func oldestBoot(v record.Vector) (oldest uint64) {
	for w := range v {
		if oldest == 0 || w.Boot < oldest {
			oldest = max(w.Boot, 1)
		}
	}
	return oldest
}

// fastLog is the growth of the write-ahead log, in bytes a second, from which on writers are to
// blame. A long transfer to a new node also makes the log long, and needs no action.
const fastLog = 1e6

// StoreAlarms returns the alarms about a node's database. `withheld` is the number of
// records that it withholds.
func StoreAlarms(region fleet.Region, stats sqlite.Stats, withheld int) (out alarm.Findings) {
	size := fmt.Sprintf("%.1f MB", float64(stats.WALBytes)/1e6)
	if load := stats.Load; load.BytesPerSecond >= fastLog {
		rate := fmt.Sprintf("%.1f MB/s", float64(load.BytesPerSecond)/1e6)
		out.Raise(alarm.LogOutpaced, alarm.Args{"size": size, "rate": rate, "table": load.Table, "node": cmp.Or(string(load.Writer), "another node")})
	}
	if len(stats.Pinned) > 0 {
		out.Raise(alarm.LogPinned, alarm.Args{"size": size, "readers": strings.Join(stats.Pinned, "; ")})
	}
	if stats.Paused {
		out.Raise(alarm.LogTooLong, nil)
	}
	if withheld == 1 {
		out.Raise(alarm.RecordsWithheld, alarm.Args{"records": "1 record"})
	} else if withheld > 1 {
		out.Raise(alarm.RecordsWithheld, alarm.Args{"records": fmt.Sprintf("%d records", withheld)})
	}
	for _, node := range stats.OverWithheld {
		out.Raise(alarm.WithheldFull, alarm.Args{"region": string(region), "worker": string(node)})
	}
	return out
}

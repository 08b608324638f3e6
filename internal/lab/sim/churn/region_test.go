package churn

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/region/evict"
	"github.com/firebreak-dev/firebreak/region/table"
)

const (
	regionSize = 50
	replicas   = 2
	perHour    = 20
	missing    = 24 * perHour

	collectEvery = 5                 // hours
	ageSlowdown  = collectEvery * 30 // a store counts each skip of its clock as two minutes

	logKeep  = 1000 // changesets; a log of the default size would take most of the run to fill
	maxEnded = 1000 // as in package runner
)

// region is a simulated region. Its methods fail the test on an error.
type region struct {
	t        *testing.T
	world    *kernel.World
	dir      string
	keptRows int          // in fleet_evicted
	hours    atomic.Int64 // that the clocks have skipped

	joined       int
	replicas     []*kernel.Shard // the oldest first, as in the other lists
	live, dead   []record.Node   // live has no replicas
	largestFrame int
}

func newRegion(t *testing.T, keptRows int) *region {
	r := &region{t: t, world: kernel.NewWorld(1), dir: t.TempDir(), keptRows: keptRows}
	r.world.Net.SetWeather(kernel.Weather{Delay: time.Millisecond, Rate: 100e6 / 8})
	r.world.Listen = func(_, _ string, frame []byte) { r.largestFrame = max(r.largestFrame, len(frame)) }
	for range replicas {
		r.addReplica()
	}
	t.Cleanup(func() {
		for len(r.replicas) > 0 {
			r.endReplica()
		}
	})
	return r
}

func (r *region) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *region) now() time.Time {
	return r.world.Epoch.Add(r.world.Clock() + time.Duration(r.hours.Load())*time.Hour)
}

func (r *region) run(d time.Duration) { r.check(r.world.Run(r.world.Now() + d)) }

func nameOf(i int) record.Node {
	return record.Node(fleet.ShortLivedName(strings.Repeat("h", fleet.MaxNodeName), fmt.Sprint(i)))
}

func (r *region) path(name record.Node) string { return filepath.Join(r.dir, string(name)+".db") }

type database struct{ *sqlite.DB }

func (d database) Crash() { _ = d.Close() } // nothing reads its file again

// addReplica starts a replica with an empty disk, and returns how long it took to catch up.
func (r *region) addReplica() time.Duration {
	r.joined++
	name := nameOf(r.joined)
	shard := &kernel.Shard{Peers: true, Alone: len(r.replicas) == 0, Open: func(*kernel.Shard) kernel.Store {
		db, err := sqlite.Open(r.t.Context(), sqlite.Config{
			Path: r.path(name), Fleet: "sim", Cluster: "region/r0", Node: name, Peers: true, Tables: table.All(),
			Rand: r.world.Stream(string(name)).Uint64, Now: r.now, Durability: sqlite.OS, FeedKeep: logKeep,
		})
		r.check(err)
		return database{db}
	}}
	r.replicas = append(r.replicas, shard)
	began := r.world.Now()
	r.world.Add("r0", name, shard).Start()
	want := r.replicas[0].Store.Received()
	for !shard.Begun() || !shard.Store.Received().Reaches(want) {
		r.run(20 * time.Millisecond)
		if r.world.Now()-began > time.Minute {
			r.t.Fatalf("host %d does not catch up", r.joined)
		}
	}
	return r.world.Now() - began
}

// endReplica lets the oldest replica vanish.
func (r *region) endReplica() {
	p := r.replicas[0].Process
	p.End(kernel.Store.Crash)
	r.dead = append(r.dead, p.Name)
	r.replicas = r.replicas[1:]
}

// addHost returns the changesets of a new host.
func (r *region) addHost() (written []record.Changeset) {
	r.joined++
	name := nameOf(r.joined)
	r.live = append(r.live, name)
	db, err := memstore.Open(memstore.Config{Node: name, Tables: table.All(), Peers: true, Now: r.now, Rand: r.world.Stream("hosts").Uint64})
	r.check(err)
	db.OnCommit(func(c record.Changeset) { written = append(written, c) })
	r.check(db.Begin(r.t.Context(), record.Position{}))
	_, err = db.Update(r.t.Context(), func(tx store.Tx) error {
		return errors.Join(
			tx.Put(table.Workers, rowOf(string(name), "", "[]", "", table.WorkerActive, "")),
			tx.Put(table.Reclaims, rowOf("a row that all hosts write", r.joined, "", "", "")))
	})
	r.check(err)
	return written
}

func rowOf(values ...any) (row store.Row) {
	for _, v := range values {
		row = append(row, record.Of(v))
	}
	return row
}

// passHour replaces some hosts, evicts those that vanished a day ago, and collects garbage.
func (r *region) passHour() {
	var written []record.Changeset
	for range perHour {
		written = append(written, r.addHost()...)
	}
	for _, s := range r.replicas {
		_, err := s.Store.Push(r.t.Context(), written)
		r.check(err)
	}
	surplus := max(0, len(r.live)+replicas-regionSize)
	r.dead = append(r.dead, r.live[:surplus]...)
	r.live = r.live[surplus:]
	r.evictOverdue()
	r.run(10 * time.Millisecond)
	if r.hours.Add(1)%collectEvery == 0 {
		r.collectGarbage()
	}
}

func (r *region) evictOverdue() {
	gateway := r.replicas[0]
	var rows []store.Row
	for ; len(r.dead) > missing; r.dead = r.dead[1:] {
		at, err := gateway.Store.Evict(r.t.Context(), r.dead[0], record.Position{})
		r.check(err)
		rows = append(rows, rowOf(string(r.dead[0]), int64(at.Incarnation.Boot), "expiry"))
	}
	_, err := gateway.Update(func(tx store.Tx) (err error) {
		for _, row := range rows {
			err = errors.Join(err, tx.Put(table.Evicted, row))
		}
		return err
	})
	r.check(err)
}

func (r *region) collectGarbage() {
	ctx := r.t.Context()
	r.check(evict.Prune(ctx, r.replicas[0].Store, r.keptRows))
	r.replicas[0].Changed("prunes")
	r.run(10 * time.Millisecond)
	for _, s := range r.replicas {
		if met, all := s.Met(); all {
			r.check(s.Store.ForgetNodes(ctx, maxEnded, append(met, r.live...)...))
		}
		_, err := s.Store.Forget(ctx, r.now().Add(-runner.TombstoneAge/ageSlowdown), 1<<20)
		r.check(err)
	}
}

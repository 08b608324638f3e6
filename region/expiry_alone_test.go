//go:build alone

package region_test

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/expiry"
)

var partitionFor = flag.Duration("partition", 0, "partition short-lived hosts for this long, with the real limits of expiry")

// The router stays with the minority. Both sides write meanwhile, and a host joins each.
func TestAPartitionThroughShortLivedHostsHealsWithEveryRow(t *testing.T) {
	limits := expiry.Limits{Expire: 3 * time.Second, Retire: 4 * time.Second, Evict: time.Hour}
	if *partitionFor > 0 {
		limits = expiry.Limits{}
	}
	s := newSpotRegion(t, limits)
	s.prepareNotes("a")
	a := s.add("a")
	b := s.add("b")
	c := s.add("c")
	s.add("d")
	s.add("e")
	s.together()
	c.note("before")
	a.awaitNotes("before")
	s.awaitNoAlarm()

	s.cut("c", "d", "e", "g")
	_ = backoff.Wait(t.Context(), *partitionFor)
	b.awaitWeb("a b c:expired d:expired e:expired ready")
	s.awaitNoAlarm()
	s.add("f").awaitWeb("a b c:expired d:expired e:expired f ready")
	s.add("g")
	a.note("minority")
	c.note("majority")

	s.links.Heal()
	for _, n := range s.nodes {
		n.awaitWeb("a b c d e f g ready")
		n.awaitNotes("before majority minority")
	}
	s.awaitNoAlarm()
}

func TestAnExpiredHostIsEvictedAndStillComesBack(t *testing.T) {
	s := newSpotRegion(t, expiry.Limits{Expire: 2 * time.Second, Retire: 2 * time.Second, Evict: 6 * time.Second})
	a := s.add("a")
	b := s.add("b")
	s.add("c")
	s.together()
	s.awaitNoAlarm()
	s.cut("c")
	b.awaitWeb("a b ready")
	s.awaitNoAlarm()
	s.links.Heal()
	a.awaitWeb("a b c ready")
}

// prepareNotes creates a table on the disk of a host that has not started yet. That needs checkpoints.
func (s *spotRegion) prepareNotes(base string) {
	s.t.Helper()
	name := fleet.ShortLivedName(base, "key")
	cfg := s.config(name)
	cfg.CheckpointDir = s.t.TempDir()
	cfg.CheckpointChild = []string{"cat"}
	n := s.startWith(name, cfg)
	defer delete(s.nodes, name)
	defer n.stop()
	req := &regionv1.AddSchemaRequest{Files: []*regionv1.SchemaFile{{Name: "notes.sql", Sql: "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY)"}}}
	if _, err := n.daemon.AddSchema(minute(n.t), req); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) note(text string) {
	n.t.Helper()
	req := &regionv1.ExecRequest{Statements: []*regionv1.Statement{{Sql: "INSERT OR REPLACE INTO notes VALUES ('" + text + "')"}}}
	eventually(n.t, n.name+" writes a note", func() bool {
		_, err := n.daemon.Exec(minute(n.t), req)
		return err == nil
	})
}

func (n *node) awaitNotes(want string) {
	n.t.Helper()
	eventually(n.t, n.name+" has the notes "+want, func() bool {
		rows, _, _ := n.query("SELECT id FROM notes ORDER BY id")
		return strings.Join(slices.Concat(rows...), " ") == want
	})
}

// cut separates hosts from all other processes.
func (s *spotRegion) cut(hosts ...link.Node) {
	s.links.Add(link.Rule{Nodes: hosts, Across: true, Quality: link.Quality{Cut: true}})
}

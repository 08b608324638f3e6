//go:build integration

package dataloss

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/s3test"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// note writes a row at a host. The fleet expects it from then on.
func (h *host) note(id string) {
	h.f.t.Helper()
	h.f.Operator.Run(h.f.t, "exec", "--socket", h.Socket(), "INSERT OR REPLACE INTO notes (id) VALUES (?)", id)
	h.f.expectOutput([]string{id}, "query", "--region", "iad", "SELECT id FROM notes")
}

// saved waits until the newest checkpoint of a host has a note. It reads the checkpoint into a
// scratch file, and so changes nothing.
func (h *host) saved(storage, id string) {
	h.f.t.Helper()
	harness.AwaitCommands(h.f.t, "a checkpoint has "+id, func() error {
		file := filepath.Join(h.f.t.TempDir(), "node.db")
		if r := h.Try(h.f.t, "checkpoint", "restore", "--dir", storage, "--node", h.Name, "--to", file); r.Code != 0 {
			return errors.New(r.String())
		}
		c, err := dbfile.OpenConn(file, "ro")
		harness.Check(h.f.t, err)
		defer c.Close()
		if row, err := c.Row("SELECT 1 FROM notes WHERE id = ?", id); row == nil {
			return errors.Join(err, os.ErrNotExist)
		}
		return nil
	})
}

// checkpointTo restarts a host's node with another storage.
func (h *host) checkpointTo(storage string) {
	h.f.t.Helper()
	h.rewrite("region.toml", regexp.QuoteMeta(h.Path("checkpoints")), storage)
	h.Start(h.f.t, "region")
}

// strike applies a loss to the nodes of some hosts, and starts them again.
func (f *fleet) strike(loss func(*host, string), hosts ...*host) {
	f.t.Helper()
	for _, h := range hosts {
		loss(h, "region")
	}
	f.noticed()
	for _, h := range hosts {
		h.Start(f.t, "region")
	}
}

// allMissData waits until the alarm about lost data names all hosts.
func (f *fleet) allMissData(hosts ...*host) {
	f.t.Helper()
	f.await("all nodes miss data", func(all []alarm.Alarm, unclean error) error {
		places := 0
		for _, a := range all {
			if a.Cause == alarm.DataMissing {
				places += len(a.Where)
			}
		}
		if places != len(hosts) {
			return fmt.Errorf("%d do: %v", places, unclean)
		}
		return nil
	})
}

func TestRegionNodesGetTheirDataBack(t *testing.T) {
	f := newFleet(t)
	hosts := f.addRegion("iad", 3)
	f.settle()
	for i, loss := range []func(*host, string){(*host).wipe, (*host).damage} {
		t.Log("one node recovers from its peers")
		hosts[i].Stop("region") // so that its peers have its last write
		f.strike(loss, hosts[i])
		f.recover("machine confirm")

		t.Log("all nodes need their checkpoints")
		id := fmt.Sprint("round-", i)
		hosts[0].note(id)
		for _, h := range hosts {
			h.saved(h.Path("checkpoints"), id)
		}
		f.strike(loss, hosts...)
		f.allMissData(hosts...)
		hosts[0].saved(hosts[0].Path("checkpoints"), id) // no empty database has replaced it
		f.recover("region restore", "machine confirm")
	}

	t.Log("the disk that survives is older than a checkpoint")
	hosts[1].Kill("region")
	hosts[2].Kill("region")
	hosts[0].note("latest")
	hosts[0].saved(hosts[0].Path("checkpoints"), "latest")
	hosts[0].wipe("region")
	f.strike(func(h *host, role string) { h.Kill(role) }, hosts...)
	f.allMissData(hosts[0])
	f.recover("region restore", "machine confirm")
}

func TestARegionOfOneNodeIsRestoredOrStartsOver(t *testing.T) {
	f := newFleet(t)
	h := f.addRegion("iad", 1)[0]
	h.note("last")
	h.saved(h.Path("checkpoints"), "last")
	f.settle()
	if r := f.Operator.Try(t, "region", "start-over", "iad"); r.Code != exit.Failed {
		t.Fatalf("a healthy region starts over: %v", r)
	}
	f.strike((*host).wipe, h)
	f.recover("region restore", "machine confirm")

	t.Log("the end of the checkpoints is missing")
	h.note("later")
	h.saved(h.Path("checkpoints"), "later")
	h.Stop("region")
	ends, err := filepath.Glob(h.Path("checkpoints/iad-1/*/complete.json"))
	harness.Check(t, err)
	for _, end := range ends {
		harness.Check(t, os.WriteFile(end, []byte(`{"transaction":1000000}`), 0o600))
	}
	f.strike((*host).wipe, h)
	if r := f.Operator.Try(t, f.step(alarm.DataMissing, "region restore")...); r.Code != exit.Partial {
		t.Fatalf("restore of a damaged checkpoint: %v", r)
	}
	f.Operator.Run(t, f.step(alarm.RestorePartial, "region start-over")...)
	f.recover("machine confirm")

	t.Log("the checkpoints are lost too")
	h.Stop("region")
	harness.Check(t, os.RemoveAll(h.Path("checkpoints")))
	f.strike((*host).wipe, h)
	r := f.Operator.Try(t, f.step(alarm.DataMissing, "region restore")...)
	if r.Code != exit.NotFound {
		t.Fatalf("restore without a checkpoint: %v", r)
	}
	f.Operator.Run(t, f.step(alarm.DataMissing, "region start-over")...)
	f.expected = nil
	f.Operator.Run(t, "machine", "publish", "new", "--app", "iad-app", "--address", h.IP, "--socket", h.Socket())
	f.recover()
}

func TestNewHostsRestoreARegionFromObjectStorage(t *testing.T) {
	f := newFleet(t)
	storage := s3test.Start(t).Address
	h := f.addRegion("iad", 1)[0]
	h.checkpointTo(storage)
	h.AwaitReady(t, "region")
	schema := t.TempDir()
	harness.Check(t, os.WriteFile(filepath.Join(schema, "all.sql"), []byte(`CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);
-- firebreak: owned by worker
CREATE TABLE volumes (worker TEXT NOT NULL, id TEXT NOT NULL, disk TEXT, loud TEXT AS (upper(disk)), PRIMARY KEY (worker, id));`), 0o600))
	f.Operator.Run(t, "schema", "apply", schema, "--socket", h.Socket())
	f.Operator.Run(t, "exec", "--socket", h.Socket(), "INSERT OR REPLACE INTO volumes (worker, id, disk) VALUES ('iad-1', 'v', 'nvme')")
	f.expected = nil // machines end with their host
	f.expectOutput([]string{"NVME"}, "query", "--region", "iad", "SELECT loud FROM volumes")
	h.note("last")
	h.saved(storage, "last")
	f.settle()

	t.Log("a host with the old name, at a new address")
	h.lose()
	f.noticed()
	f.Operator.Run(t, "revoke", "iad/iad-1", "--force")
	h = f.newHost("iad-1")
	h.setUp("join", f.Operator.Token(t, "--region", "iad"))
	f.step(alarm.RegionLostTables, "region restore")
	h.checkpointTo(storage)
	f.allMissData(h)
	h.saved(storage, "last")
	f.recover("region restore", "region release")

	t.Log("a host with a new name")
	h.lose()
	f.noticed()
	fresh := f.newHost("fresh")
	fresh.setUp("join", f.Operator.Token(t, "--region", "iad"))
	f.fill["LOCATION"] = storage
	r := f.Operator.Try(t, f.step(alarm.RegionHostsGone, "region restore")...)
	f.Operator.Run(t, f.printed(r.Err, "region restore")...)
	f.expected = f.expected[1:] // the old host's owned rows leave with it

	// The last gateway cannot leave, so the global node must first know the new one.
	f.Operator.Observe(t, regexp.QuoteMeta(fresh.IP+":7401"), "region", "list", "--json")
	f.recover("leave iad/" + h.Name + " --allow-shrink")
}

func TestANodeThatMissedAReseedStaysOut(t *testing.T) {
	f := newFleet(t)
	hosts := f.addRegion("iad", 3)
	f.settle()
	hosts[0].note("good")
	hosts[0].saved(hosts[0].Path("checkpoints"), "good")
	preview := f.Operator.Run(t, "region", "reseed", "iad", "--from", hosts[0].Path("checkpoints"), "--of", "iad-1")
	f.Operator.Run(t, "exec", "--socket", hosts[2].Socket(), "INSERT OR REPLACE INTO notes (id) VALUES ('bad')")
	hosts[2].Stop("region")
	if r := f.Operator.Try(t, f.printed(strings.ReplaceAll(preview.Out, "'", ""), "region reseed")...); r.Code != exit.Partial {
		t.Fatalf("reseed: %v", r)
	}
	for _, h := range hosts {
		h.Start(t, "region")
	}
	f.step(alarm.ReseedMissed, "region reseed")
	asRouter := f.Operator.Try(t, "query", "SELECT id FROM notes", "--node", hosts[2].IP+":7401",
		"--cert", f.first.Path("tls/router.pem"), "--key", f.first.Path("tls/router.key"), "--ca", f.first.Path("tls/router-ca.pem"))
	if !strings.Contains(asRouter.Err, "missed a reseed") {
		t.Errorf("the node answers a router: %v", asRouter)
	}
	f.followUntil("the restored nodes answer without it", func(error) error {
		r := f.Operator.Try(t, "query", "--region", "iad", "SELECT id FROM notes")
		if strings.Contains(r.Out, "bad") {
			t.Fatalf("the abandoned row is served: %v", r)
		}
		if r.Code != 0 {
			return errors.New(r.String())
		}
		return f.missing()
	}, "machine confirm")
}

func TestARegionAndTheOnlyGlobalHostAreLostTogether(t *testing.T) {
	f := newFleet(t)
	safe := f.saveAuthority()
	h := f.addRegion("iad", 1)[0]
	f.Operator.Run(t, append(f.printed(f.Operator.Run(t, "access", "invite", "bob").Out, "access accept"), "--context", "bob")...)
	f.Operator.Run(t, "context", "use", "acme")
	h.note("last")
	h.saved(h.Path("checkpoints"), "last")
	f.first.lose()
	h.wipe("region")
	h.Start(t, "region")

	next := f.newHost("next")
	next.IP = f.first.IP
	next.rebuild("--authority", safe)
	harness.AwaitCommands(t, "the node knows that it needs a restore", func() error {
		return h.ask("region", "7401", func(ctx context.Context, conn *client.Conn) error {
			s, err := conn.Region().Status(ctx, &regionv1.StatusRequest{})
			if err == nil && !strings.Contains(s.GetUnfitBecause(), "region restore") {
				return fmt.Errorf("it says %q", s.GetUnfitBecause())
			}
			return err
		})
	})
	f.Operator.Run(t, f.printed(f.refusal("region restore", "join", "--dir", h.Dir, "--timeout", "10s"), "region restore")...)
	harness.AwaitCommands(t, "the rows are back", f.missing)

	t.Log("a reader whom the global node has forgotten is revoked")
	f.Operator.Observe(t, "", "app", "list", "--context", "bob")
	f.Operator.Run(t, f.printed(f.Operator.Try(t, "access", "revoke", "bob").Err, "revoke client")...)
	harness.AwaitCommands(t, "the reader is refused", func() error {
		if r := f.Operator.Try(t, "app", "list", "--context", "bob"); r.Code != exit.Denied {
			return errors.New(r.String())
		}
		return nil
	})
}

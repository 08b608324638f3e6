//go:build integration

package losses

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab/s3test"
)

// note writes a row at a host. The fleet expects it from then on.
func (h *host) note(id string) {
	h.f.t.Helper()
	h.f.must("exec", "--socket", h.socket(), "INSERT OR REPLACE INTO notes (id) VALUES (?)", id)
	h.f.expectOutput([]string{id}, "query", "--region", "iad", "SELECT id FROM notes")
}

// saved waits until the newest checkpoint of a host has a note.
func (h *host) saved(storage, id string) {
	h.f.t.Helper()
	poll.Until(h.f.t, "a checkpoint has "+id, func() error {
		file := filepath.Join(h.f.t.TempDir(), "node.db")
		h.f.must("checkpoint", "restore", "--dir", storage, "--node", h.name, "--to", file)
		c, err := dbfile.OpenConn(file, "ro")
		h.f.check(err)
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
	text, err := os.ReadFile(h.path("region.toml"))
	h.f.check(err)
	changed := strings.Replace(string(text), h.path("checkpoints"), storage, 1)
	h.f.check(os.WriteFile(h.path("region.toml"), []byte(changed), 0o600))
	h.start("region")
}

// strike applies a loss to the nodes of some hosts, and starts them again.
func (f *fleet) strike(loss func(*host, string), hosts ...*host) {
	f.t.Helper()
	for _, h := range hosts {
		loss(h, "region")
	}
	f.noticed()
	for _, h := range hosts {
		h.start("region")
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
		hosts[i].stop("region") // so that its peers have its last write
		f.strike(loss, hosts[i])
		f.recover("machine confirm")

		t.Log("all nodes need their checkpoints")
		id := fmt.Sprint("round-", i)
		hosts[0].note(id)
		for _, h := range hosts {
			h.saved(h.path("checkpoints"), id)
		}
		f.strike(loss, hosts...)
		f.allMissData(hosts...)
		hosts[0].saved(hosts[0].path("checkpoints"), id) // no empty database has replaced it
		f.recover("region restore", "machine confirm")
	}

	t.Log("the disk that survives is older than a checkpoint")
	hosts[1].kill("region")
	hosts[2].kill("region")
	hosts[0].note("latest")
	hosts[0].saved(hosts[0].path("checkpoints"), "latest")
	hosts[0].wipe("region")
	f.strike((*host).kill, hosts...)
	f.allMissData(hosts[0])
	f.recover("region restore", "machine confirm")
}

func TestARegionOfOneNodeIsRestoredOrStartsOver(t *testing.T) {
	f := newFleet(t)
	h := f.addRegion("iad", 1)[0]
	h.note("last")
	h.saved(h.path("checkpoints"), "last")
	f.settle()
	if r := f.run("region", "start-over", "iad"); r.Code != exit.Failed {
		t.Fatalf("a healthy region starts over: %v", r)
	}
	f.strike((*host).wipe, h)
	f.recover("region restore", "machine confirm")

	t.Log("the end of the checkpoints is missing")
	h.note("later")
	h.saved(h.path("checkpoints"), "later")
	h.stop("region")
	ends, err := filepath.Glob(h.path("checkpoints/iad-1/*/complete.json"))
	f.check(err)
	for _, end := range ends {
		f.check(os.WriteFile(end, []byte(`{"transaction":1000000}`), 0o600))
	}
	f.strike((*host).wipe, h)
	if r := f.run(f.step(alarm.DataMissing, "region restore")...); r.Code != exit.Partial {
		t.Fatalf("restore of a damaged checkpoint: %v", r)
	}
	f.must(f.step(alarm.RestorePartial, "region start-over")...)
	f.recover("machine confirm")

	t.Log("the checkpoints are lost too")
	h.stop("region")
	f.check(os.RemoveAll(h.path("checkpoints")))
	f.strike((*host).wipe, h)
	r := f.run(f.step(alarm.DataMissing, "region restore")...)
	if r.Code != exit.NotFound {
		t.Fatalf("restore without a checkpoint: %v", r)
	}
	f.must(f.step(alarm.DataMissing, "region start-over")...)
	f.expected = nil
	f.must("machine", "publish", "new", "--app", "iad-app", "--address", h.ip, "--socket", h.socket())
	f.recover()
}

func TestNewHostsRestoreARegionFromObjectStorage(t *testing.T) {
	f := newFleet(t)
	storage := s3test.Start(t).Address
	h := f.addRegion("iad", 1)[0]
	h.checkpointTo(storage)
	schema := t.TempDir()
	f.check(os.WriteFile(filepath.Join(schema, "all.sql"), []byte(`CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);
-- firebreak: owned by worker
CREATE TABLE volumes (worker TEXT NOT NULL, id TEXT NOT NULL, disk TEXT, loud TEXT AS (upper(disk)), PRIMARY KEY (worker, id));`), 0o600))
	f.must("schema", "apply", schema, "--socket", h.socket())
	f.must("exec", "--socket", h.socket(), "INSERT OR REPLACE INTO volumes (worker, id, disk) VALUES ('iad-1', 'v', 'nvme')")
	f.expected = nil // machines end with their host
	f.expectOutput([]string{"NVME"}, "query", "--region", "iad", "SELECT loud FROM volumes")
	h.note("last")
	h.saved(storage, "last")
	f.settle()

	t.Log("a host with the old name, at a new address")
	h.lose()
	f.noticed()
	f.must("revoke", "iad/iad-1", "--force")
	h = f.add("iad-1", "--region", "iad")
	f.step(alarm.RegionLostTables, "region restore")
	h.checkpointTo(storage)
	f.allMissData(h)
	h.saved(storage, "last")
	f.recover("region restore", "region release")

	t.Log("a host with a new name")
	h.lose()
	f.noticed()
	f.add("fresh", "--region", "iad")
	f.fill["LOCATION"] = storage
	r := f.run(f.step(alarm.RegionHostsGone, "region restore")...)
	f.must(f.printed(r.Err, "region restore")...)
	f.expected = f.expected[1:] // the old host's owned rows leave with it
	f.recover("leave")
}

func TestANodeThatMissedAReseedStaysOut(t *testing.T) {
	f := newFleet(t)
	hosts := f.addRegion("iad", 3)
	f.settle()
	hosts[0].note("good")
	hosts[0].saved(hosts[0].path("checkpoints"), "good")
	preview := f.must("region", "reseed", "iad", "--from", hosts[0].path("checkpoints"), "--of", "iad-1")
	f.must("exec", "--socket", hosts[2].socket(), "INSERT OR REPLACE INTO notes (id) VALUES ('bad')")
	hosts[2].stop("region")
	if r := f.run(f.printed(strings.ReplaceAll(preview.Out, "'", ""), "region reseed")...); r.Code != exit.Partial {
		t.Fatalf("reseed: %v", r)
	}
	for _, h := range hosts {
		h.start("region")
	}
	f.step(alarm.ReseedMissed, "region reseed")
	asRouter := f.run("query", "SELECT id FROM notes", "--node", hosts[2].ip+":7401",
		"--cert", f.first.path("tls/router.pem"), "--key", f.first.path("tls/router.key"), "--ca", f.first.path("tls/router-ca.pem"))
	if !strings.Contains(asRouter.Err, "missed a reseed") {
		t.Errorf("the node answers a router: %v", asRouter)
	}
	poll.Until(t, "the restored nodes answer without it", func() error {
		for _, h := range hosts[:2] {
			f.run("machine", "confirm", "--socket", h.socket())
		}
		r := f.run("query", "--region", "iad", "SELECT id FROM notes")
		if strings.Contains(r.Out, "bad") {
			t.Fatalf("the abandoned row is served: %v", r)
		}
		if r.Code != 0 {
			return errors.New(r.String())
		}
		return f.missing()
	})
}

func TestARegionAndTheOnlyGlobalHostAreLostTogether(t *testing.T) {
	f := newFleet(t)
	safe := f.saveAuthority()
	h := f.addRegion("iad", 1)[0]
	f.must(append(f.printed(f.must("access", "invite", "bob").Out, "access accept"), "--context", "bob")...)
	f.must("context", "use", "acme")
	h.note("last")
	h.saved(h.path("checkpoints"), "last")
	f.first.lose()
	h.wipe("region")
	h.start("region")

	next := f.newHost("next")
	next.ip = f.first.ip
	next.init("--authority", safe)
	poll.Until(t, "join names the restore", func() error {
		r := f.run("join", "--dir", h.dir, "--timeout", "5s")
		if !strings.Contains(r.Err, "region restore") {
			return errors.New(r.String())
		}
		f.must(f.printed(r.Err, "region restore")...)
		return nil
	})
	poll.Until(t, "the rows are back", f.missing)

	t.Log("a reader whom the global node has forgotten is revoked")
	f.must("app", "list", "--context", "bob")
	f.must(f.printed(f.run("access", "revoke", "bob").Err, "revoke client")...)
	poll.Until(t, "the reader is refused", func() error {
		if r := f.run("app", "list", "--context", "bob"); r.Code != exit.Denied {
			return errors.New(r.String())
		}
		return nil
	})
}

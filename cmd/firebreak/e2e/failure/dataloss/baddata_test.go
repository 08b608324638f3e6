//go:build integration

package dataloss

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

var timeText = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)

// follow pastes a step of a runbook with another time, and wants the output that the page shows.
func (h *host) follow(step transcript.Block, moment string) string {
	h.f.t.Helper()
	out := h.paste("exec 2>&1\n" + timeText.ReplaceAllString(step.Commands, moment))
	if err := step.Check(strings.ReplaceAll(out, " --socket "+h.Socket(), "")); err != nil { // an installed host needs no flag
		h.f.t.Error(err)
	}
	return out
}

// paste runs a shell block as on an installed host, and wants some texts in its output.
func (h *host) paste(block string, texts ...string) string {
	h.f.t.Helper()
	script := fmt.Sprintf(`firebreak() { %q "$@" --socket %q; }; %s`, h.Command().Path, h.Socket(), block)
	r := exectest.Run(h.f.t, h.Exec("/bin/sh", "-ec", script))
	h.f.t.Logf("%s%v", block, r)
	for _, text := range texts {
		if !regexp.MustCompile(text).MatchString(r.Out) {
			h.f.t.Errorf("the output lacks %q", text)
		}
	}
	if r.Code != 0 {
		h.f.t.FailNow()
	}
	return r.Out
}

// flagsAreSaved waits until a checkpoint from before this second equals the table flags.
func (h *host) flagsAreSaved() {
	h.f.t.Helper()
	harness.AwaitCommands(h.f.t, "a checkpoint has the flags", func() error {
		r := h.Try(h.f.t, "restore", "flags", "--delete-newer", "--at", time.Now().UTC().Format(time.RFC3339), "--socket", h.Socket())
		if !strings.Contains(r.Out, "Nothing to write") {
			return errors.New(r.String())
		}
		return nil
	})
}

func TestTheRunbookForBadDataKeepsDrainsAndMachines(t *testing.T) {
	f := newFleet(t)
	hosts := f.addRegion("iad", 2)
	h, peer := hosts[0], hosts[1]
	schema := t.TempDir()
	harness.Check(t, os.WriteFile(filepath.Join(schema, "all.sql"), []byte(`CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);
CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, value TEXT NOT NULL) STRICT;`), 0o600))
	h.Run(t, "schema", "apply", schema, "--socket", h.Socket())
	h.paste(`firebreak exec "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 200)
		INSERT INTO flags SELECT 'flag-' || i, 'on' FROM s"`)
	flagsAtPeer := func(count int) {
		t.Helper()
		peer.Observe(t, fmt.Sprintf(`\b%d flags`, count), "query", "--socket", peer.Socket(), "SELECT count(*) || ' flags' FROM flags")
	}
	flagsAtPeer(200)
	f.settle()
	h.flagsAreSaved()

	peer.paste(`firebreak exec "DELETE FROM flags; INSERT INTO flags VALUES ('holiday', 'on')"
		firebreak machine drain m-iad-2
		firebreak machine publish db-1 --app db --address ` + peer.IP + ` --port sql=5432/tcp`)
	h.Observe(t, "db-1", "machine", "list", "--socket", h.Socket())
	h.flagsAreSaved()
	const state = "SELECT id, state, metadata FROM fleet_machines ORDER BY id"
	machines := h.paste(`firebreak query "`+state+`"`, `"drained":true`, "db-1")

	steps := transcript.Read(t, "../../../../../docs/runbooks/bad-data.md")
	if len(steps) != 3 {
		t.Fatalf("the runbook has %d shell blocks", len(steps))
	}
	moment := timeText.FindString(h.follow(steps[0], ""))
	preview := h.follow(steps[1], moment)
	flagsAtPeer(1)
	done := h.follow(steps[2], timeText.FindString(preview))
	flagsAtPeer(201)
	if now := h.paste(`firebreak query "` + state + `"`); now != machines {
		t.Errorf("the machines were\n%s\nand are\n%s", machines, now)
	}
	f.Operator.Observe(t, "iad", "where", "db")
	f.Operator.Observe(t, "restored table flags of region iad", "events")

	t.Log("the printed commands undo it")
	h.Run(t, f.printed(h.Run(t, f.printed(done, "restore")...).Out, "restore")...)
	flagsAtPeer(1)

	for flags, code := range map[string]int{
		"flags --at 1d":                   exit.NotFound,
		"flags --at yesterday":            exit.Usage,
		"flags --at 2999-01-01T00:00:00Z": exit.Usage,
		"fleet_machines --at 1s":          exit.Failed,
		"flags --at 1s --from /elsewhere": exit.Denied,
	} {
		if r := h.Try(t, slices.Concat([]string{"restore", "--yes", "--socket", h.Socket()}, strings.Fields(flags))...); r.Code != code {
			t.Errorf("%s: want exit code %d: %v", flags, code, r)
		} else {
			t.Logf("%s: %s", flags, r.Err)
		}
	}

	t.Log("a reseed would undo the drain and db-1, and says so")
	plan := f.Operator.Run(t, "region", "reseed", "iad", "--from", h.Path("checkpoints"), "--of", h.Name, "--at", moment).Out
	for _, text := range []string{"traffic would return:\n  machine m-iad-2 on iad-2\nThese", "settings:\n  db-1 (app db) on iad-2\nTo"} {
		if !strings.Contains(plan, text) {
			t.Errorf("the preview lacks %q:\n%s", text, plan)
		}
	}
}

func TestANodeThatHungSendsTheRestoreToAnotherAndTheUndoKeepsTheLastWrite(t *testing.T) {
	f := newFleet(t)
	hosts := f.addRegion("iad", 2)
	h, hung := hosts[0], hosts[1]
	hung.saved(hung.Path("checkpoints"), "note-iad-1")
	harness.Check(t, hung.Process("region").Signal(syscall.SIGSTOP))
	h.paste(`firebreak exec "INSERT INTO notes VALUES ('good')"`)
	late := time.Now().Add(8 * time.Second)
	harness.AwaitCommands(t, "the write is older than the normal delay", func() error { return h.savedSince(late) })
	moment := time.Now().UTC().Format(time.RFC3339Nano)
	h.paste(`firebreak exec "DELETE FROM notes"`)
	harness.Check(t, hung.Process("region").Signal(syscall.SIGCONT))
	hung.Observe(t, `\b0 notes`, "query", "--socket", hung.Socket(), "SELECT count(*) || ' notes' FROM notes")

	restore := []string{"restore", "notes", "--at", moment, "--yes", "--node"}
	if r := f.Operator.Try(t, append(restore, "iad/iad-2")...); r.Code != exit.Failed || !strings.Contains(r.Err, "with --node iad/iad-1.") {
		t.Fatalf("the node that hung: %v", r)
	}
	preview := f.Operator.Run(t, "restore", "notes", "--at", moment, "--node", "iad/iad-2", "--delete-newer", "--allow-missed").Out
	if !strings.Contains(preview, "The checkpoint lacks them") || !slices.Contains(f.printed(preview, "restore"), "--allow-missed") {
		t.Errorf("the preview with the flag that the refusal names:\n%s", preview)
	}
	h.paste(`firebreak exec "INSERT INTO notes VALUES ('last')"`)
	done := f.Operator.Run(t, append(restore, "iad/iad-1")...).Out
	const all = `firebreak query "SELECT '<' || group_concat(id) || '>' FROM notes"`
	h.paste(all, "<good,last,note-iad-1,note-iad-2>")
	f.Operator.Run(t, append(f.printed(done, "restore"), "--yes")...)
	h.paste(all, "<last>")

	f.Operator.Observe(t, "m-iad-2", "machine", "list", "--node", "iad/iad-1")
	f.Operator.Run(t, "schema", "history", "--node", "iad/iad-1")
	f.Operator.Observe(t, "iad-2", "status", "-v")
}

func TestNewHostsRestoreARegionAfterTheGlobalHostIsLostToo(t *testing.T) {
	for _, reseeded := range []bool{false, true} {
		t.Run(fmt.Sprint("reseeded=", reseeded), func(t *testing.T) {
			f := newFleet(t)
			safe := f.saveAuthority()
			old := f.addRegion("iad", 1)[0]
			if reseeded {
				old.saved(old.Path("checkpoints"), "note-iad-1")
				f.settle()
				preview := f.Operator.Run(t, "region", "reseed", "iad", "--from", old.Path("checkpoints"), "--of", old.Name)
				f.Operator.Run(t, f.printed(strings.ReplaceAll(preview.Out, "'", ""), "region reseed")...)
				old.superviseOnce()
				f.recover("machine confirm")
			}
			old.note("last")
			old.saved(old.Path("checkpoints"), "last")
			old.Stop("region")
			storage := filepath.Join(f.Dir, "storage")
			harness.Check(t, exec.Command("cp", "-a", old.Path("checkpoints"), storage).Run())
			old.lose()
			f.first.lose()

			next := f.newHost("next")
			next.rebuild("--authority", safe, "--region", "iad")
			next.AwaitReady(t, "global", "router", "region")
			next.Run(t, "machine", "publish", "early", "--app", "new", "--address", next.IP, "--socket", next.Socket())
			f.seen(next, 1)
			restore := f.Operator.Launch(t, "restore", f.Operator.Command("region", "restore", "iad", "--from", storage))
			if reseeded {
				next.superviseOnce()
			}
			if code := restore.Wait(harness.Patience); code != 0 {
				t.Fatalf("region restore exits with %d: %s", code, f.Operator.Log("restore"))
			}
			f.expected = nil // machines end with their host
			f.expectOutput([]string{"last", "early"}, "query", "--region", "iad", "SELECT id FROM notes UNION ALL SELECT id FROM fleet_machines")
			var leave [][]string
			f.await("status says to remove the old host", func(all []alarm.Alarm, unclean error) error {
				if leave = f.commands(all, "leave iad/iad-1"); len(leave) == 0 {
					return fmt.Errorf("it does not: %w", unclean)
				}
				return nil
			})
			f.Operator.Run(t, append(leave[0], "--allow-shrink")...)
			f.recover("machine confirm", "global finish-rebuild")
			if reseeded {
				f.Operator.Observe(t, ` 2-[0-9a-f]{16}`, "region", "list")
			}
		})
	}
}

// superviseOnce waits until the node asks for a restart, and starts it.
func (h *host) superviseOnce() {
	h.f.t.Helper()
	if code := h.Process("region").Wait(harness.Patience); code != exit.Restart {
		h.f.t.Fatalf("%s exits with %d", h.Name, code)
	}
	h.Start(h.f.t, "region")
}

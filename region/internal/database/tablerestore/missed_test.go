package tablerestore_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// lagging returns a node whose checkpoint from noon lacks a write of its peer, made some time before the
// requested moment. The node receives it only when the restore catches up, with the later statements.
func lagging(t *testing.T, before time.Duration, write string, later ...string) *node {
	const tables = flags + "CREATE TABLE other (id TEXT NOT NULL PRIMARY KEY);"
	n, peer := newNode(t, "w3", iad, tables), newNode(t, "w1", iad, tables)
	var sent []record.Changeset
	receive := func(ctx context.Context) error {
		_, err := n.Push(ctx, sent)
		sent = nil
		return err
	}
	sent = append(sent, record.Changeset{Incarnation: peer.DB.Incarnation(), Sequence: 1})
	peer.OnCommit(func(c record.Changeset) { sent = append(sent, c) })
	peer.setClock(noon.Add(-time.Hour))
	peer.exec("INSERT INTO flags VALUES ('a', 'v1'), ('gone', 'v1')")
	check(t, receive(t.Context()))
	n.want("SELECT count(*) FROM flags", "2")
	n.checkpoint(n.cfg.Storage, noon)
	peer.setClock(noon.Add(time.Minute - before))
	peer.exec(write)
	peer.setClock(noon.Add(time.Minute))
	peer.exec(later...)
	n.cfg.CatchUp = receive
	return n
}

func TestANodeThatWasBehindRefusesAndNamesTheWriter(t *testing.T) {
	n := lagging(t, 12*time.Second, "UPDATE flags SET value = 'v2'", "DELETE FROM flags")
	const says = "from 2026-11-25T12:00:48.000Z on. Run the command with --node iad/w1. " +
		"If no node has a better checkpoint, or the clock of w1 was slow, add --allow-missed"
	for _, write := range []bool{false, true} {
		if _, err := n.try(request(write, false, "flags")); err == nil || !strings.Contains(err.Error(), says) || n.written > 0 {
			t.Errorf("%d statements were written: %v", n.written, err)
		}
	}
	n.restore(request(true, false, "other"))
	n.restore(&regionv1.RestoreTablesRequest{Tables: []string{"flags"}, AtUnixMs: noon.UnixMilli(), Write: true})
	n.want("SELECT * FROM flags", "'a','v1' 'gone','v1'")
}

func TestAWriteByASlowClockCanBeUndone(t *testing.T) {
	n := lagging(t, time.Hour, "UPDATE flags SET value = 'bad'")
	req := request(true, false, "flags")
	if _, err := n.try(req); err == nil || !strings.Contains(err.Error(), "--allow-missed") {
		t.Error(err)
	}
	req.AllowMissed = true
	if got := n.restore(req); got.GetMissed() != 2 {
		t.Error(got)
	}
	n.want("SELECT * FROM flags", "'a','v1' 'gone','v1'")
}

func TestTombstonesShowThatANodeWasBehindAfterTheLogIsTrimmed(t *testing.T) {
	n := lagging(t, 12*time.Second, "DELETE FROM flags WHERE name = 'gone'", "DELETE FROM flags")
	check(t, n.cfg.CatchUp(t.Context()))
	c, err := dbfile.OpenConn(n.cfg.Path, "rw")
	check(t, err)
	check(t, c.Script("DELETE FROM _fb_log"))
	check(t, c.Close())
	if _, err := n.try(request(true, false, "flags")); err == nil || !strings.Contains(err.Error(), "w3 was behind") {
		t.Error(err)
	}
}

func TestTheLastWritesOfABusyTableAreReportedButNotRefused(t *testing.T) {
	n := lagging(t, time.Second, "UPDATE flags SET value = 'v2'", "DELETE FROM flags")
	got := n.restore(request(true, false, "flags"))
	if got.GetMissed() != 2 || got.GetMissedSinceUnixMs() != noon.Add(59*time.Second).UnixMilli() || n.written != 2 {
		t.Errorf("%d statements were written: %v", n.written, got)
	}
}

func TestAGapBetweenMergedCheckpointsIsReportedButNotRefused(t *testing.T) {
	n := lagging(t, 30*time.Second, "UPDATE flags SET value = 'v2'", "DELETE FROM flags")
	n.extend(n.cfg.Storage, 30, noon.Add(2*time.Minute))
	if got := n.restore(request(true, false, "flags")); got.GetMissed() != 2 {
		t.Error(got)
	}
}

func TestTheUndoKeepsAWriteFromJustBeforeTheRestore(t *testing.T) {
	n := damaged(t)
	asked := 0
	n.cfg.Checkpointed = func() time.Time {
		if asked++; asked == 1 {
			return noon
		}
		n.extend(n.cfg.Storage, 2, noon.Add(time.Hour))
		return time.Now().Add(time.Second)
	}
	done, err := n.try(request(true, true, "flags"))
	check(t, err)
	n.cfg.Checkpointed = allCheckpointed
	n.restore(&regionv1.RestoreTablesRequest{Tables: []string{"flags"}, AtUnixMs: done.GetUndoUnixMs(), Write: true, DeleteNewer: true})
	n.want("SELECT * FROM flags", "'b','ON' 'c',NULL 'd','new'")
}

func TestARestoreHasNoUndoIfCheckpointsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := damaged(t)
		n.cfg.Checkpointed = func() time.Time { return time.Time{} }
		if done, err := n.try(request(true, false, "flags")); err != nil || done.GetUndoUnixMs() != 0 || n.written != 2 {
			t.Errorf("%d statements were written: %v, %v", n.written, done, err)
		}
	})
}

func TestANodeThatHasLostItsDiskSuggestsARestoreOfTheRegion(t *testing.T) {
	n := newNode(t, "w1", iad, flags)
	n.cfg.DataLost = func() bool { return true }
	if _, err := n.try(request(false, false, "plans")); err == nil || !strings.Contains(err.Error(), "'firebreak region restore iad'") {
		t.Error(err)
	}
}

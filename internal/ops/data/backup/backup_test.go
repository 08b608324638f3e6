package backup_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/region/table"
)

var writer = record.Incarnation{Node: "w1", Boot: 7, Bits: 1}

// The times of the first and the last copy.
var (
	noon = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	last = noon.Add(2 * time.Minute)
)

// copies creates a database of node w1 and a chain of three copies. The first
// copy is from noon, and one follows per minute.
func copies(t *testing.T) (dir, database string, file func(n int) string) {
	t.Helper()
	dir, database = t.TempDir(), filepath.Join(t.TempDir(), "node.db")
	db, err := sqlite.Open(t.Context(), sqlite.Config{
		Path: database, Fleet: "acme", Cluster: "region/iad", Node: "w1", Tables: table.All(), Durability: sqlite.OS,
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	pages, err := os.ReadFile(database)
	if err != nil {
		t.Fatal(err)
	}
	files := make([]string, 4)
	const size = 4096
	for n := 1; n <= 3; n++ {
		s := ltx.FileSpec{Header: ltx.Header{
			Version: ltx.Version, Flags: ltx.HeaderFlagNoChecksum, PageSize: size, Commit: uint32(len(pages) / size),
			MinTXID: ltx.TXID(n), MaxTXID: ltx.TXID(n), Timestamp: noon.Add(time.Duration(n-1) * time.Minute).UnixMilli(),
		}}
		for i := 0; i < len(pages); i += size {
			if n == 1 || i == 0 {
				s.Pages = append(s.Pages, ltx.PageSpec{Header: ltx.PageHeader{Pgno: uint32(i/size + 1)}, Data: pages[i : i+size]})
			}
		}
		var b bytes.Buffer
		_, err := s.WriteTo(&b)
		name := chain.Name{From: ltx.TXID(n), To: ltx.TXID(n), At: time.UnixMilli(s.Header.Timestamp), Size: int64(b.Len())}
		files[n] = filepath.Join(dir, chain.Folder(writer), name.String())
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(files[n]), 0o700), os.WriteFile(files[n], b.Bytes(), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	in, err := storage.OpenText(dir)
	if err == nil {
		err = chain.WriteComplete(t.Context(), in, chain.Folder(writer), chain.Complete{Transaction: 3, At: noon.Add(time.Hour)})
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir, database, func(n int) string { return files[n] }
}

// of selects the copy of a node from some time after noon.
func of(dir, node string, afterNoon time.Duration) backup.Config {
	cfg := newest(dir, node)
	cfg.At = noon.Add(afterNoon)
	return cfg
}

func newest(dir, node string) backup.Config {
	return backup.Config{Source: backup.Source{Dir: dir, Node: node}}
}

func list(t *testing.T, dir, node string) ([]backup.Chain, error) {
	return backup.List(t.Context(), backup.Source{Dir: dir, Node: node})
}

func restore(t *testing.T, cfg backup.Config) (backup.Restored, error) {
	return backup.Restore(t.Context(), cfg, filepath.Join(t.TempDir(), "x.db"))
}

func errorOf[T any](_ T, err error) error { return err }

// fails reports whether err has an exit code and contains all texts.
func fails(err error, code int, texts ...string) bool {
	lacks := func(text string) bool { return !strings.Contains(err.Error(), text) }
	return exit.Code(err) == code && !slices.ContainsFunc(texts, lacks)
}

func TestWhatDoesNotExistIsNotFound(t *testing.T) {
	t.Parallel()
	dir, _, _ := copies(t)
	for name, err := range map[string]error{
		"list of another node":    errorOf(list(t, dir, "w9")),
		"verify of another node":  errorOf(backup.Verify(t.Context(), newest(dir, "w9"))),
		"restore of another node": errorOf(restore(t, newest(dir, "w9"))),
		"no directory":            errorOf(list(t, filepath.Join(dir, "nothing"), "")),
		"an empty directory":      errorOf(list(t, t.TempDir(), "")),
		"before the first copy":   errorOf(restore(t, of(dir, "w1", -time.Second))),
		"after the last copy":     errorOf(restore(t, of(dir, "w1", 90*time.Minute))),
	} {
		if !fails(err, exit.NotFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := list(t, dir, "iad/w1"); !fails(err, exit.NotFound, `of node "iad/w1": it has checkpoints of w1`) {
		t.Errorf("a node by its name in status: %v", err)
	}
	all, err := list(t, dir, "w1")
	if err != nil || len(all) != 1 || !all[0].First.Equal(noon) || !all[0].Last.Equal(last) {
		t.Errorf("list: %v, %v", all, err)
	}
	_, err = backup.RestoreForReseed(t.Context(), region.Copy{Storage: dir, Node: "w9"}, "w2", filepath.Join(dir, "x"))
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("for a reseed: %v", err)
	}
}

// List, Verify and Restore name a truncated file. The last moment that List
// returns can be restored.
func TestADamagedChainIsNeverCalledSound(t *testing.T) {
	t.Parallel()
	dir, _, file := copies(t)
	if err := os.Truncate(file(2), 200); err != nil {
		t.Fatal(err)
	}
	all, err := list(t, dir, "")
	if err != nil || !fails(backup.Damage(all...), exit.Failed, file(2)) || !all[0].Last.Equal(noon) {
		t.Errorf("list: %v, %v", all, err)
	}
	for name, err := range map[string]error{
		"verify":             errorOf(backup.Verify(t.Context(), newest(dir, "w1"))),
		"verify of a moment": errorOf(backup.Verify(t.Context(), of(dir, "w1", 150*time.Second))),
		"restore":            errorOf(restore(t, newest(dir, "w1"))),
	} {
		if !fails(err, exit.Failed, file(2), "2026-11-25T12:00:00.000Z") {
			t.Errorf("%s: %v", name, err)
		}
	}
	got, err := restore(t, of(dir, "w1", 0))
	if err != nil || got.Fleet != "acme" || got.Cluster != "region/iad" || got.Node != "w1" {
		t.Errorf("the last moment before: %+v, %v", got, err)
	}
}

// A power failure can leave complete.json empty.
func TestAStartWithoutItsEndHidesNoOther(t *testing.T) {
	t.Parallel()
	dir, _, _ := copies(t)
	older := filepath.Join(dir, "w1", "7-0000000000000001")
	for _, to := range []string{"w1/8-0000000000000002", "w2/7-0000000000000001"} {
		if err := os.CopyFS(filepath.Join(dir, to), os.DirFS(older)); err != nil {
			t.Fatal(err)
		}
	}
	complete := filepath.Join(older, "complete.json")
	if err := os.Truncate(complete, 0); err != nil {
		t.Fatal(err)
	}
	all, err := list(t, dir, "")
	endsEarly := slices.ContainsFunc(all, func(c backup.Chain) bool { return !c.Last.Equal(last) })
	if err != nil || len(all) != 3 || endsEarly || !fails(backup.Damage(all...), exit.Failed, complete) {
		t.Errorf("list: %v, %v", all, err)
	}
	for _, node := range []string{"w1", "w2"} {
		if _, err := restore(t, newest(dir, node)); err != nil {
			t.Errorf("restore of %s: %v", node, err)
		}
	}
}

// Verify reads all files, not only those that a restore needs.
func TestVerifyNamesAFileWithAChangedByte(t *testing.T) {
	t.Parallel()
	dir, _, file := copies(t)
	if got, err := backup.Verify(t.Context(), newest(dir, "w1")); err != nil || !got.Moment.Equal(last) {
		t.Errorf("%+v, %v", got, err)
	}
	b, err := os.ReadFile(file(3))
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(file(3), b, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, cfg := range []backup.Config{newest(dir, "w1"), of(dir, "w1", 0)} {
		if _, err := backup.Verify(t.Context(), cfg); !fails(err, exit.Failed, file(3)) {
			t.Errorf("at %v: %v", cfg.At, err)
		}
	}
}

func TestADrillRestoresOneCopyAndLeavesNothing(t *testing.T) {
	t.Parallel()
	dir, _, file := copies(t)
	scratch := t.TempDir()
	drill := func() (backup.Restored, error) {
		t.Helper()
		got, err := backup.Drill(t.Context(), backup.Source{Dir: dir}, scratch)
		if left, err := os.ReadDir(scratch); err != nil || len(left) > 0 {
			t.Errorf("left are %v, %v", left, err)
		}
		return got, err
	}
	if got, err := drill(); err != nil || got.Node != "w1" || !got.Moment.Equal(last) {
		t.Errorf("a sound copy: %+v, %v", got, err)
	}
	if err := os.Truncate(file(3), 100); err != nil {
		t.Fatal(err)
	}
	if _, err := drill(); !fails(err, exit.Failed, file(3)) {
		t.Errorf("a truncated copy: %v", err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "w1")); err != nil {
		t.Fatal(err)
	}
	if _, err := drill(); !fails(err, exit.NotFound, "has no checkpoints") {
		t.Errorf("no copy: %v", err)
	}
}

func TestOnlyTheOwnerReadsACopy(t *testing.T) {
	t.Parallel()
	dir, database, _ := copies(t)
	for name, write := range map[string]func(to string) error{
		"create":  func(to string) error { return errorOf(backup.Create(t.Context(), database, to)) },
		"restore": func(to string) error { return errorOf(backup.Restore(t.Context(), newest(dir, "w1"), to)) },
	} {
		to := filepath.Join(t.TempDir(), "x.db")
		if err := write(to); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if fi, err := os.Stat(to); err != nil || fi.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, fi, err)
		}
		if left, err := filepath.Glob(to + "?*"); err != nil || len(left) > 0 {
			t.Errorf("%s leaves %q, %v", name, left, err)
		}
		if err := write(to); !fails(err, exit.Failed, "already exists") {
			t.Errorf("%s again: %v", name, err)
		}
	}
}

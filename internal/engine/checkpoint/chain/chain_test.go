package chain_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
)

const pageSize = 512

var noon = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// second returns the time of transaction n. There is one transaction per
// second, the first at noon.
func second(n int) time.Time { return noon.Add(time.Duration(n-1) * time.Second) }

// put writes a file with transactions from to to. The database has two pages.
// Each page is filled with the number of the last transaction that changed it.
// Every transaction changes the second page; the first one also changes the
// first page.
func put(t *testing.T, dir string, level, from, to int) string {
	t.Helper()
	return putAt(t, dir, level, from, to, second(to))
}

// putAt does the same for a file with another time than its last transaction.
// Copies of the whole database have the time of the copy.
func putAt(t *testing.T, dir string, level, from, to int, at time.Time) string {
	t.Helper()
	s := ltx.FileSpec{Header: ltx.Header{
		Version: ltx.Version, Flags: ltx.HeaderFlagNoChecksum, PageSize: pageSize, Commit: 2,
		MinTXID: ltx.TXID(from), MaxTXID: ltx.TXID(to), Timestamp: at.UnixMilli(),
	}}
	if from == 1 {
		s.Pages = append(s.Pages, ltx.PageSpec{Header: ltx.PageHeader{Pgno: 1}, Data: page(1)})
	}
	s.Pages = append(s.Pages, ltx.PageSpec{Header: ltx.PageHeader{Pgno: 2}, Data: page(to)})
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, chain.Name{Level: level, From: ltx.TXID(from), To: ltx.TXID(to), At: at, Size: int64(b.Len())}.String())
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, b.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

// older renames a file to the form without a time and a size.
func older(t *testing.T, path string) string {
	t.Helper()
	short := path[:strings.LastIndex(path, "/")+len("/0000000000000001-0000000000000001")] + ".ltx"
	if err := os.Rename(path, short); err != nil {
		t.Fatal(err)
	}
	return short
}

// open opens the chain in dir.
func open(t *testing.T, dir string) *chain.Chain {
	t.Helper()
	c, err := chain.Open(t.Context(), in(t, dir), filepath.Base(dir))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func in(t *testing.T, dir string) storage.Storage {
	t.Helper()
	s, err := storage.OpenText(filepath.Dir(dir))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mark(t *testing.T, dir string, c chain.Complete) {
	t.Helper()
	if err := chain.WriteComplete(t.Context(), in(t, dir), filepath.Base(dir), c); err != nil {
		t.Fatal(err)
	}
}

func page(n int) []byte { return bytes.Repeat([]byte{byte(n)}, pageSize) }

// fill writes transactions 1 to 9 as a running child would.
func fill(t *testing.T) (dir string, path func(n int) string) {
	t.Helper()
	dir = t.TempDir()
	paths := make([]string, 10)
	for n := 1; n <= 9; n++ {
		paths[n] = put(t, dir, 0, n, n)
	}
	mark(t, dir, chain.Complete{Transaction: 9, At: second(9)})
	return dir, func(n int) string { return paths[n] }
}

// restore returns the last transaction in the database that is restored as of a
// time.
func restore(t *testing.T, dir string, at time.Time) (int, error) {
	t.Helper()
	c := open(t, dir)
	to := filepath.Join(t.TempDir(), "db")
	moment, err := c.Restore(t.Context(), at, to, nil)
	if err != nil {
		if _, serr := os.Stat(to); serr == nil {
			t.Error("a file is left of a restore that failed")
		}
		return 0, err
	}
	b, err := os.ReadFile(to)
	if err != nil || len(b) != 2*pageSize || !bytes.Equal(b[:pageSize], page(1)) {
		t.Fatalf("restored %d bytes, %v", len(b), err)
	}
	n := int(b[pageSize])
	if !bytes.Equal(b[pageSize:], page(n)) || !moment.Equal(second(n)) {
		t.Errorf("transaction %d, said to be of %s", n, chain.FormatTime(moment))
	}
	return n, nil
}

func TestAMomentGivesTheLastTransactionBeforeIt(t *testing.T) {
	dir, _ := fill(t)
	for at, want := range map[time.Time]int{{}: 9, second(1): 1, second(5).Add(300 * time.Millisecond): 5, second(9): 9, second(9).Add(time.Second): 9} {
		if n, err := restore(t, dir, at); n != want || err != nil {
			t.Errorf("at %s: transaction %d, %v; want %d", chain.FormatTime(at), n, err, want)
		}
	}
}

// One file in the middle is damaged or missing. Earlier times can be restored.
// For later times, the error names the file and the last time that can be
// restored.
func TestADamagedFileIsNamed(t *testing.T) {
	change := func(do func(b []byte) []byte) func(string) error {
		return func(path string) error {
			b, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			return os.WriteFile(path, do(b), 0o600)
		}
	}
	for what, harm := range map[string]func(path string) error{
		"missing":                os.Remove,
		"empty":                  change(func(b []byte) []byte { return nil }),
		"cut in its head":        change(func(b []byte) []byte { return b[:50] }),
		"cut after its head":     change(func(b []byte) []byte { return b[:ltx.HeaderSize] }),
		"cut in its pages":       change(func(b []byte) []byte { return b[:ltx.HeaderSize+9] }),
		"cut in its index":       change(func(b []byte) []byte { return b[:len(b)-20] }),
		"without its last byte":  change(func(b []byte) []byte { return b[:len(b)-1] }),
		"with a changed page":    change(func(b []byte) []byte { b[ltx.HeaderSize+ltx.PageHeaderSize+8] ^= 1; return b }),
		"with a changed sum":     change(func(b []byte) []byte { b[len(b)-1] ^= 1; return b }),
		"full of zeros":          change(func(b []byte) []byte { clear(b); return b }),
		"another file's content": change(func(b []byte) []byte { b[23]++; b[31]++; return b }),
	} {
		damaged := func(t *testing.T, name func(*testing.T, string) string) {
			dir, path := fill(t)
			file := name(t, path(5))
			if err := harm(file); err != nil {
				t.Fatal(err)
			}
			if what == "missing" { // for a missing file, only its transaction is known
				file, _, _ = strings.Cut(file, "0000000000000005-2")
				file = strings.TrimSuffix(file, ".ltx")
			}
			for _, at := range []time.Time{{}, second(6), second(9)} {
				_, err := restore(t, dir, at)
				u, ok := errors.AsType[*chain.NotRestorableError](err)
				if !ok || !u.Damaged || !strings.Contains(err.Error(), file) || !u.Last.Equal(second(4)) {
					t.Errorf("at %s: %v", chain.FormatTime(at), err)
				}
			}
			if n, err := restore(t, dir, second(4)); n != 4 || err != nil {
				t.Errorf("the last moment before it: transaction %d, %v", n, err)
			}
			c := open(t, dir)
			err := c.ReadAll(t.Context(), nil)
			if _, last := c.Span(); err != nil || len(c.Damage()) != 1 || !strings.HasPrefix(c.Damage()[0], file) || !last.Equal(second(4)) {
				t.Errorf("the chain tells of %q, and reaches %s: %v", c.Damage(), chain.FormatTime(last), err)
			}
		}
		t.Run(what, func(t *testing.T) { damaged(t, func(_ *testing.T, path string) string { return path }) })
		t.Run(what+" of an earlier version", func(t *testing.T) { damaged(t, older) })
	}
}

func TestOtherFilesMakeUpForADamagedOne(t *testing.T) {
	dir, path := fill(t)
	put(t, dir, 1, 3, 6)
	if err := os.Truncate(path(5), 120); err != nil {
		t.Fatal(err)
	}
	if n, err := restore(t, dir, time.Time{}); n != 9 || err != nil {
		t.Errorf("transaction %d, %v", n, err)
	}
	if _, err := restore(t, dir, second(5)); err == nil || !strings.Contains(err.Error(), path(5)) {
		t.Errorf("the moment that only the damaged file had: %v", err)
	}
}

func TestAMomentBeforeTheFirstCopyIsToldThatOne(t *testing.T) {
	dir, _ := fill(t)
	put(t, dir, 9, 1, 9)
	if _, err := restore(t, dir, noon.Add(-time.Hour)); err == nil || !strings.Contains(err.Error(), "the first checkpoint is from "+chain.FormatTime(noon)) {
		t.Error(err)
	}
}

func TestACopyOfTheWholeDatabaseHidesNoWriteBeforeIt(t *testing.T) {
	dir, _ := fill(t)
	putAt(t, dir, 9, 1, 5, second(5).Add(900*time.Millisecond))
	putAt(t, dir, 9, 1, 9, second(9).Add(time.Minute))
	for _, n := range []int{5, 9} {
		if got, err := restore(t, dir, second(n).Add(100*time.Millisecond)); got != n || err != nil {
			t.Errorf("just after transaction %d: transaction %d, %v", n, got, err)
		}
	}
}

// The name of an old file has no time. If its header is unreadable too, it may have any moment.
func TestAFileWithoutATimeNamesTheMomentThatCanBeRestored(t *testing.T) {
	dir, _ := fill(t)
	cut := older(t, put(t, dir, 9, 1, 9))
	if err := os.Truncate(cut, 50); err != nil {
		t.Fatal(err)
	}
	_, err := restore(t, dir, second(5).Add(300*time.Millisecond))
	refusal, ok := errors.AsType[*chain.NotRestorableError](err)
	if !ok || !strings.Contains(refusal.Why, cut) {
		t.Fatal(err)
	}
	if n, err := restore(t, dir, refusal.Last); n != 5 || err != nil {
		t.Errorf("transaction %d, %v", n, err)
	}
}

func TestACheckpointWithAWrongTimeIsNotTakenForAnother(t *testing.T) {
	for _, wrong := range []time.Duration{-time.Hour, -time.Minute, 72 * time.Hour} {
		dir, path := fill(t)
		if err := os.Remove(path(5)); err != nil {
			t.Fatal(err)
		}
		putAt(t, dir, 0, 5, 5, second(5).Add(wrong))
		for _, want := range []int{1, 3, 4, 6, 9} {
			if n, err := restore(t, dir, second(want).Add(300*time.Millisecond)); n != want || err != nil {
				t.Errorf("with a clock that was off by %v: transaction %d, %v; want %d", wrong, n, err, want)
			}
		}
	}
}

// Old copies are merged, and the small files removed. That reduces the
// precision, but is no damage.
func TestMergedFilesAreNoGap(t *testing.T) {
	dir, path := fill(t)
	put(t, dir, 1, 1, 4)
	put(t, dir, 9, 1, 6)
	for n := 1; n <= 6; n++ {
		if err := os.Remove(path(n)); err != nil {
			t.Fatal(err)
		}
	}
	if c := open(t, dir); len(c.Damage()) > 0 {
		t.Errorf("damage %q", c.Damage())
	}
	for at, want := range map[time.Time]int{second(5): 4, second(7): 7, {}: 9} {
		if n, err := restore(t, dir, at); n != want || err != nil {
			t.Errorf("at %s: transaction %d, %v; want %d", chain.FormatTime(at), n, err, want)
		}
	}
}

func TestFilesThatAreMergedDuringReadAreNoDamage(t *testing.T) {
	dir, path := fill(t)
	c := open(t, dir)
	put(t, dir, 1, 1, 4)
	for n := 1; n <= 4; n++ {
		if err := os.Remove(path(n)); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.ReadAll(t.Context(), nil); err != nil || len(c.Damage()) > 0 {
		t.Errorf("damage %q, %v", c.Damage(), err)
	}
}

// Only complete.json shows that there were later files.
func TestLostLastFilesAreMissed(t *testing.T) {
	dir, path := fill(t)
	if err := errors.Join(os.Remove(path(8)), os.Remove(path(9))); err != nil {
		t.Fatal(err)
	}
	if _, err := restore(t, dir, time.Time{}); err == nil || !strings.Contains(err.Error(), "0000000000000008: the file is missing") {
		t.Errorf("restored without the last files: %v", err)
	}
	if n, err := restore(t, dir, second(7)); n != 7 || err != nil {
		t.Errorf("transaction %d, %v", n, err)
	}
}

func TestWithoutCompleteTheOtherFilesCount(t *testing.T) {
	dir, _ := fill(t)
	complete := filepath.Join(dir, "complete.json")
	if err := os.Truncate(complete, 5); err != nil {
		t.Fatal(err)
	}
	if _, err := restore(t, dir, time.Time{}); err == nil || !strings.Contains(err.Error(), complete) {
		t.Errorf("the last copy, with half a complete.json: %v", err)
	}
	for _, want := range []int{5, 9} {
		if n, err := restore(t, dir, second(want)); n != want || err != nil {
			t.Errorf("a moment, with half a complete.json: transaction %d, %v; want %d", n, err, want)
		}
	}
	if err := os.Remove(complete); err != nil {
		t.Fatal(err)
	}
	if n, err := restore(t, dir, time.Time{}); n != 9 || err != nil {
		t.Errorf("transaction %d, %v", n, err)
	}
}

// If a node wrote nothing for an hour, its copies include the end of that hour.
// If its copying stopped an hour ago, they do not.
func TestCopiesReachAsFarAsTheyWereComplete(t *testing.T) {
	dir, _ := fill(t)
	later := second(9).Add(time.Hour)
	_, err := restore(t, dir, later)
	if u, ok := errors.AsType[*chain.NotRestorableError](err); !ok || u.Damaged || !u.Last.Equal(second(9)) {
		t.Errorf("an hour after the last copy: %v", err)
	}
	mark(t, dir, chain.Complete{Transaction: 9, At: later})
	if n, err := restore(t, dir, later); n != 9 || err != nil {
		t.Errorf("an hour without a write: transaction %d, %v", n, err)
	}
}

// Copying a chain with scp or through an object store changes the modification
// times of its files.
func TestMomentsSurviveAMove(t *testing.T) {
	dir, path := fill(t)
	older(t, path(2))
	older(t, path(3))
	for _, n := range []int{1, 4, 5, 6, 7, 8, 9} {
		if err := os.Chtimes(path(n), noon.AddDate(1, 0, 0), noon.AddDate(1, 0, 0)); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := restore(t, dir, second(3)); n != 3 || err != nil {
		t.Errorf("transaction %d, %v", n, err)
	}
	c := open(t, dir)
	if first, last := c.Span(); !first.Equal(second(1)) || !last.Equal(second(9)) || !c.EarliestTime().Equal(first) {
		t.Errorf("moments from %s to %s", chain.FormatTime(first), chain.FormatTime(last))
	}
}

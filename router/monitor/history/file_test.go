package history

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func content(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// dirWith returns a new directory whose history has the given content.
func dirWith(t *testing.T, data []byte) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, File), data, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// killed returns the file of a router that was killed after 45 s, and its last change.
func killed(t *testing.T) ([]byte, Change) {
	dir := t.TempDir()
	l, stop := start(t, dir)
	defer stop()
	synctest.Wait()
	l.Add(Change{What: "region", Region: "iad", Text: "is not covered"})
	l.Observe(&overview.Fleet{Regions: []overview.Region{{ByGateway: "w1", Covered: true, Machines: 5}}})
	time.Sleep(45 * time.Second)
	data := content(t, filepath.Join(dir, File))
	l.Add(Change{What: "node", Text: "is not in the file"})
	return data, changes(l, "node")[0]
}

func TestNumbersKeepRisingAfterAllChangesHaveExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		for range 10 {
			l.Add(Change{What: "node"})
		}
		time.Sleep(Retention + time.Hour)
		l.recordAlive()
		dir := t.TempDir()
		if err := replaceFile(filepath.Join(dir, File), l.state.records()); err != nil {
			t.Fatal(err)
		}
		if next := changes(New(Config{Dir: dir}))[0]; next.Number <= l.state.Number {
			t.Errorf("after change %d comes %+v", l.state.Number, next)
		}
	})
}

func TestAKillLosesOnlyTheTornLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now().UnixMilli()
		data, lost := killed(t)
		dir := dirWith(t, append(data, `{"change":{"num`...))
		time.Sleep(10 * time.Minute)
		_, stop := start(t, dir)
		time.Sleep(time.Second)
		stop()
		time.Sleep(time.Minute)

		l := New(Config{Dir: dir, Router: "r1"})
		list, _ := l.Changes(Query{})
		expect(t, list.Changes,
			"router r1 started; its history begins here", "! region iad is not covered",
			"router r1 started; it was down since 2000-01-01T00:00:30Z (10m15s)", "router r1 started; it was down since 2000-01-01T00:10:46Z (1m0s)")
		if restart := list.Changes[2]; restart.Number <= lost.Number || restart.SinceMS != began+30_000 || list.KeptFromMS != began {
			t.Errorf("after change %d comes %+v; kept from %d", lost.Number, restart, list.KeptFromMS)
		}
		if points := l.Curve(time.Hour).Points; len(points) != 1 || points[0].Machines != 5 {
			t.Errorf("the points are %v", points)
		}
	})
}

func TestADamagedFileIsPutAsideAndItsGoodLinesAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, _ := killed(t)
		data = bytes.Replace(data, []byte("\n"), []byte("\n\x00\x00\n"), 1)
		dir := dirWith(t, data)
		_, stop := start(t, dir)
		stop()
		aside := filepath.Join(dir, File+asideSuffix)
		if !bytes.Equal(content(t, aside), data) {
			t.Error("the file that was put aside differs")
		}
		problems := slices.DeleteFunc(changes(New(Config{Dir: dir})), func(c Change) bool { return c.Good })
		expect(t, problems, "! region iad is not covered", "! router r1 could not read all of its history (line 2 is damaged); the file was renamed to "+aside)
	})
}

func TestTheFileCatchesUpWhenTheDiskWorksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l, _ := start(t, dir)
		synctest.Wait()
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		l.Add(Change{What: "region", Region: "iad", Text: "is not covered"})
		time.Sleep(2*aliveEvery + time.Second)
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(aliveEvery)
		expect(t, changes(New(Config{Dir: dir}), "region"), "! region iad is not covered")
	})
}

// The test writes in place of Run, so the disk hangs between two of its writes.
func TestNoiseFillsNeitherTheBacklogNorTheDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("writes megabytes of changes, in one goroutine")
	}
	dir := t.TempDir()
	l, w := New(Config{Dir: dir}), new(writer)
	noise := func(bytes int) {
		for range bytes / maxText {
			l.Add(Change{What: "node", Region: "iad", Text: strings.Repeat("x", maxText)})
		}
	}
	l.write(w)
	l.Add(Change{What: "region", Region: "ams", Text: "is not covered"})
	noise(maxBacklog)
	if n := len(l.backlog.lines); n > maxBacklog {
		t.Errorf("%d bytes wait for the disk", n)
	}
	for range 4 {
		l.write(w)
		noise(maxAppended / 3)
	}
	l.write(w)
	if n := len(content(t, filepath.Join(dir, File))); n > budgets["nodes"]+maxAppended {
		t.Errorf("the file has %d bytes", n)
	}
	if diff := cmp.Diff(changes(l, "node", "region"), changes(New(Config{Dir: dir}), "node", "region")); diff != "" {
		t.Errorf("the file differs from the memory:\n%.1000s", diff)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"header":{"began_unix_ms":1,"dropped_unix_ms":{"apps":2}}}
{"change":{"number":1,"what":"alarm","id":"a","where":["iad/w1"]},"opened":{"what":"alarm","id":"a","cause":"c"}}
{"change":{"number":2,"what":"action","name":"g1"},"cursor":{"process":"g1","at_unix_ms":5}}
{"change":{"number":2,"what":"nothing"}}
{"point":{"at_unix_ms":7,"updates_per_second":1e308}}
{"closed":"b","alive_unix_ms":9}
{"torn`))
	f.Fuzz(func(t *testing.T, data []byte) {
		l := New(Config{})
		l.state = newState()
		_ = decode(bytes.NewReader(data), l.state)
		l.recordStart("r1", true)
		l.started = l.started.Add(-endAfter)
		l.Observe(&overview.Fleet{})
		l.Curve(Retention)

		var file bytes.Buffer
		for _, r := range l.state.records() {
			file.Write(r.encode())
		}
		if err := decode(&file, newState()); err != nil {
			t.Errorf("the rewritten file is unreadable: %v", err)
		}
	})
}

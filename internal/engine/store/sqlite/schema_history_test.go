package sqlite_test

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

var schemaSeeds = flag.Int("schema-seeds", 3, "random histories of TestRandomSchemasEndEqual")

// schemaHistory is nodes that load, write and exchange at random.
type schemaHistory struct {
	*region
	rnd   *rand.Rand
	files map[record.Node]map[string][]string // tables by name, with their columns
}

// parts are what the tables of a history may have. Those of one name exclude
// each other.
var parts = []string{
	"c TEXT", "c INTEGER", "d TEXT", "e INTEGER NOT NULL DEFAULT 1", "f TEXT NOT NULL DEFAULT 'x'", "h BLOB",
	"g TEXT AS (coalesce(id, '') || '!')",
}

func (h *schemaHistory) sql(n record.Node) string {
	var b strings.Builder
	for _, name := range []string{"t1", "t2", "t3"} {
		cols, there := h.files[n][name]
		if !there {
			b.WriteString("DROP TABLE IF EXISTS " + name + ";\n")
			continue
		}
		if name == "t3" {
			b.WriteString("-- firebreak: owned by node\nCREATE TABLE t3 (node TEXT NOT NULL, id TEXT NOT NULL, " + strings.Join(append(slices.Clone(cols), "PRIMARY KEY (node, id)"), ", ") + ");\n")
		} else {
			b.WriteString("CREATE TABLE " + name + " (" + strings.Join(append([]string{"id TEXT NOT NULL PRIMARY KEY"}, cols...), ", ") + ");\n")
		}
		if i := slices.IndexFunc(cols, func(c string) bool { return c == "d TEXT" }); i >= 0 {
			b.WriteString("CREATE INDEX " + name + "_d ON " + name + " (d);\n")
		}
	}
	return b.String()
}

// change makes a random change of a node's files and loads them. What is
// refused is put back.
func (h *schemaHistory) change(n record.Node) {
	h.tb.Helper()
	before := map[string][]string{}
	for name, cols := range h.files[n] {
		before[name] = slices.Clone(cols)
	}
	name := fmt.Sprintf("t%d", 1+h.rnd.IntN(3))
	cols, there := h.files[n][name]
	switch p := parts[h.rnd.IntN(len(parts))]; {
	case !there:
		h.files[n][name] = []string{p}
	case h.rnd.IntN(8) == 0:
		delete(h.files[n], name)
	default:
		same := func(c string) bool { return strings.Fields(c)[0] == strings.Fields(p)[0] }
		if had := slices.ContainsFunc(cols, same); had {
			h.files[n][name] = slices.DeleteFunc(cols, same)
		} else {
			h.files[n][name] = append(cols, p)
		}
	}
	err := h.tryLoad(n, h.sql(n))
	if _, refused := errors.AsType[*schema.Refusal](err); refused {
		h.files[n] = before
	} else if err != nil {
		h.tb.Fatalf("%s: %v\n%s", n, err, h.sql(n))
	}
}

// write changes a random row as far as the node's tables let it.
func (h *schemaHistory) write(n record.Node) {
	h.tb.Helper()
	if err := h.nodes[n].WaitSchema(h.tb.Context()); err != nil {
		h.tb.Fatal(err)
	}
	ts := h.nodes[n].Tables()
	if len(ts) == 0 {
		return
	}
	t := ts[h.rnd.IntN(len(ts))]
	id := fmt.Sprint("k", h.rnd.IntN(4))
	where, args := "id = ?", []any{id}
	if t.Kind == record.Owned {
		where, args = "node = ? AND id = ?", []any{string(n), id}
	}
	if h.rnd.IntN(6) == 0 {
		h.exec(n, "DELETE FROM "+t.Name+" WHERE "+where, args...)
		return
	}
	names := t.Names()[:len(t.Key)]
	vals := slices.Clone(args)
	var set []string
	for _, c := range t.Columns {
		if h.rnd.IntN(2) == 0 {
			continue
		}
		names = append(names, c.Name)
		set = append(set, c.Name+" = excluded."+c.Name)
		if c.Type == "INTEGER" {
			vals = append(vals, h.rnd.IntN(9))
		} else {
			vals = append(vals, fmt.Sprint(c.Name, h.rnd.IntN(9)))
		}
	}
	do := "NOTHING"
	if len(set) > 0 {
		do = "UPDATE SET " + strings.Join(set, ", ")
	}
	key := strings.Join(names[:len(t.Key)], ", ")
	h.exec(n, fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s) ON CONFLICT (%s) DO %s", t.Name, strings.Join(names, ", "),
		strings.TrimSuffix(strings.Repeat("?, ", len(vals)), ", "), key, do), vals...)
}

// visible is all that a node shows, whatever the order of columns.
func (h *schemaHistory) visible(n record.Node) string {
	h.tb.Helper()
	var b strings.Builder
	for _, t := range h.nodes[n].Tables() {
		cols := t.ColumnOrder()
		sort.Strings(cols)
		key := strings.Join(t.Names()[:len(t.Key)], ", ")
		rows := query(h.tb, h.nodes[n], fmt.Sprintf("SELECT %s FROM %s ORDER BY %s", strings.Join(cols, ", "), t.Name, key))
		fmt.Fprintln(&b, t.Name, cols, rows)
	}
	return b.String()
}

func TestRandomSchemasEndEqual(t *testing.T) {
	seeds, steps := *schemaSeeds, 120
	if testing.Short() {
		seeds, steps = 1, 50
	}
	for seed := range seeded.Range(t, seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { randomSchemas(t, seed, steps) })
	}
}

func randomSchemas(t *testing.T, seed uint64, steps int) {
	h := &schemaHistory{region: newRegion(t, "a", "b", "c"), rnd: rand.New(rand.NewPCG(seed, 1)), files: map[record.Node]map[string][]string{}}
	for _, n := range h.names {
		h.files[n] = map[string][]string{}
	}
	for range steps {
		n := h.names[h.rnd.IntN(len(h.names))]
		switch h.rnd.IntN(10) {
		case 0, 1, 2:
			h.change(n)
		case 3, 4:
			pull(t, h.nodes[n], h.nodes[h.names[h.rnd.IntN(len(h.names))]])
		case 5:
			if h.rnd.IntN(4) == 0 {
				h.stop(n)
				h.start(n)
			}
		default:
			h.write(n)
		}
	}
	h.heal()
	h.heal() // what was withheld over the cap of a moment
	h.equal()
	want := h.visible("a")
	for _, n := range h.names[1:] {
		if got := h.visible(n); got != want {
			t.Errorf("a shows\n%s%s shows\n%s", want, n, got)
		}
	}
	status := func(n record.Node) ddl.Status {
		s, err := h.nodes[n].SchemaStatus(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for _, n := range h.names {
		if a, b := status("a"), status(n); a.Received != b.Received || a.Effect != b.Effect || len(b.Pending) > 0 {
			t.Errorf("schema of a is %s in effect %s; of %s %s, %s, pending %v", a.Received, a.Effect, n, b.Received, b.Effect, b.Pending)
		}
	}
}

// Nodes load files of every age, are cut off from each other, start again, and lose
// their disks. No value goes that was ever written: the file with all columns shows
// every one.
func TestNoValueIsLostWhateverNodesLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("plays long histories, one step at a time")
	}
	for seed := range seeded.Range(t, *schemaSeeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { keepValues(t, seed) })
	}
}

func keepValues(t *testing.T, seed uint64) {
	rnd := rand.New(rand.NewPCG(seed, 2))
	r := newRegion(t, "a", "b", "c")
	columns := []string{"p TEXT", "q INTEGER NOT NULL DEFAULT 1", "r TEXT DEFAULT 'none'", "s BLOB", "u TEXT NOT NULL DEFAULT ''"}
	file := func(of []string) string {
		return "CREATE TABLE t (" + strings.Join(append([]string{"id TEXT NOT NULL PRIMARY KEY"}, of...), ", ") + ")"
	}
	files := map[record.Node]string{}
	values, mine, written := map[string]string{}, map[record.Node]string{}, 0
	for range 180 {
		n := r.names[rnd.IntN(len(r.names))]
		switch k := rnd.IntN(12); {
		case k < 3:
			rnd.Shuffle(len(columns), func(i, j int) { columns[i], columns[j] = columns[j], columns[i] })
			was := files[n]
			if files[n] = file(slices.Clone(columns[:rnd.IntN(len(columns)+1)])); rnd.IntN(6) == 0 {
				files[n] = "DROP TABLE IF EXISTS t"
			}
			if err := r.tryLoad(n, files[n]); err != nil {
				t.Logf("%s keeps its files: %v", n, err) // another node has made a column otherwise
				files[n] = was
			}
		case k < 6:
			pull(t, r.nodes[n], r.nodes[r.names[rnd.IntN(len(r.names))]])
		case k == 6:
			if rnd.IntN(2) == 0 { // on a new disk; what only it had is lost with the old one
				for _, o := range r.names {
					if o != n {
						pull(t, r.nodes[o], r.nodes[n])
					}
				}
				r.stop(n)
				for _, end := range []string{"", "-wal", "-shm", ".intents"} {
					if err := os.Remove(filepath.Join(r.dir, string(n)+".db"+end)); err != nil && !errors.Is(err, fs.ErrNotExist) {
						t.Fatal(err)
					}
				}
				r.start(n)
				for _, o := range r.names {
					if o != n {
						pull(t, r.nodes[n], r.nodes[o])
					}
				}
			} else {
				r.stop(n)
				r.start(n)
			}
			if err := r.tryLoad(n, files[n]); err != nil {
				t.Errorf("%s does not start with the files that it had: %v", n, err)
			}
		default:
			if err := r.nodes[n].WaitSchema(t.Context()); err != nil {
				t.Fatal(err)
			}
			ts := r.nodes[n].Tables()
			if len(ts) == 0 {
				continue
			}
			written++
			id := fmt.Sprint(n, written) // only its writer changes it: else the later write would win, whole
			if mine[n] != "" && rnd.IntN(2) == 0 {
				id = mine[n]
			}
			mine[n] = id
			names, marks, set, args := []string{"id"}, []string{"?"}, []string{"id = id"}, []any{id}
			for _, c := range ts[0].Columns {
				if rnd.IntN(2) == 0 {
					names, marks, args = append(names, c.Name), append(marks, "?"), append(args, 1000+written)
					set = append(set, c.Name+" = excluded."+c.Name)
					values[fmt.Sprintf("SELECT %s FROM t WHERE id = '%s'", c.Name, id)] = fmt.Sprint(1000 + written)
				}
			}
			r.exec(n, "INSERT INTO t ("+strings.Join(names, ", ")+") VALUES ("+strings.Join(marks, ", ")+") ON CONFLICT DO UPDATE SET "+strings.Join(set, ", "), args...)
		}
	}
	r.heal()
	r.equal()
	sort.Strings(columns)
	if _, err := r.nodes["a"].LoadSchema(t.Context(), ddl.Load{Tables: parse(t, file(columns)), Whole: true}); err != nil {
		t.Fatal(err)
	}
	r.heal()
	r.equal()
	for _, n := range r.names {
		if ts := r.nodes[n].Tables(); len(ts) != 1 || len(ts[0].Columns) != len(columns) {
			t.Errorf("%s has %v", n, ts)
		}
		for sql, want := range values {
			if got := fmt.Sprint(query(t, r.nodes[n], sql)); strings.Trim(got, `[]"`) != want {
				t.Errorf("%s: %s: %s, want %s", n, sql, got, want)
			}
		}
	}
	if len(values) < 20 {
		t.Errorf("only %d values were written", len(values))
	}
}

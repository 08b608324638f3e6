package schemaplan_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

const spelled = `CREATE TABLE t (id VARCHAR(20) NOT NULL PRIMARY KEY, v TEXT DEFAULT 'Ab', price DECIMAL(10,2) DEFAULT -1,
	at INTEGER NOT NULL DEFAULT (unixepoch()), day TEXT DEFAULT CURRENT_DATE, g VARCHAR(9) AS (upper(v) || 'Cd'),
	CONSTRAINT positive CHECK (price != 0 AND v NOT IN ('Ef', x'ab')));
CREATE INDEX t_v ON t (lower(v) COLLATE NOCASE DESC, at) WHERE v == 'Gh';
CREATE TABLE l /* firebreak: local */ (v VARCHAR(20) DEFAULT 'Ij' CHECK (length(v) > 0));
CREATE INDEX l_v ON l (v);`

// respell writes sql with random spaces, comments, case, quotes and synonyms.
func respell(r *rand.Rand, sql string) string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	sql = strings.NewReplacer("!=", pick("!=", "<>"), "==", pick("==", "="), " AS ", pick(" AS ", " GENERATED ALWAYS AS "),
		"CREATE INDEX", pick("CREATE INDEX", "CREATE INDEX IF NOT EXISTS")).Replace(sql)
	names := []string{"t", "l", "id", "v", "price", "at", "day", "g", "positive", "t_v", "l_v"}
	var b strings.Builder
	for _, t := range sqltext.Lex(sql) {
		text := sql[t.Pos:t.End]
		if t.Kind == sqltext.Word || strings.HasPrefix(text, "x'") {
			text = pick(strings.ToUpper(text), strings.ToLower(text))
		}
		if slices.Contains(names, t.Text) {
			text = pick(text, `"`+text+`"`, "["+text+"]", "`"+text+"`")
		}
		switch {
		case t.Kind != sqltext.Other:
			text += pick(" ", "  ", "\n", " /* c */ ")
		case strings.Contains("(),-;", text):
			text += pick("", " ")
		}
		b.WriteString(text)
	}
	return b.String()
}

// region applies loads to a set of definitions.
type region struct {
	t   *testing.T
	now *schemarecord.Set
}

// load plans a load of files at a node that has loaded was, and applies it.
func (r *region) load(was, files string) schemaplan.Plan {
	r.t.Helper()
	p, err := schemaplan.Make(schemaplan.Load{Files: parseFiles(r.t, files), Drop: sqlfile.Drops([]sqlfile.File{{SQL: files}}), Loaded: parseFiles(r.t, was), Now: r.now})
	if err != nil {
		r.t.Fatalf("%v\nloaded %s\nfiles %s", err, was, files)
	}
	r.now = r.now.With(p.Define...)
	return p
}

// ids returns the ids of table t and of its columns, sorted.
func (r *region) ids() []uint64 {
	d, _ := r.now.Named("t")
	out := []uint64{uint64(d.Table.ID)}
	for _, c := range d.Table.Columns {
		out = append(out, uint64(c.ID))
	}
	slices.Sort(out)
	return out
}

func TestAnotherSpellingIsNoChange(t *testing.T) {
	for seed := range seeded.Range(t, 12) {
		rnd, r := rand.New(rand.NewPCG(seed, 0)), region{t, &schemarecord.Set{}}
		again := func(sql string) string { return respell(rnd, sql) }
		first := again(spelled)
		r.load("", first)
		ids := r.ids()
		if own := parseFiles(t, first)[0]; !slices.Contains(ids, uint64(own.ID)) {
			t.Fatalf("seed %d: the table has another id than its text gives", seed)
		}
		if p := r.load(again(spelled), again(spelled)); len(p.Steps)+len(p.Notes) > 0 {
			t.Fatalf("seed %d: steps %v, notes %v", seed, p.Steps, p.Notes)
		}
		if p := r.load("", again(spelled)); len(p.Define)+len(p.Notes) > 0 { // a follower has created the table
			t.Fatalf("seed %d: at another node: steps %v, notes %v", seed, p.Steps, p.Notes)
		}

		// What is dropped returns with its ids, and so with its values.
		for _, without := range []string{strings.Replace(spelled, "day TEXT DEFAULT CURRENT_DATE,", "", 1), "DROP TABLE IF EXISTS t"} {
			r.load(again(spelled), again(without))
			if slices.Equal(r.ids(), ids) {
				t.Fatalf("seed %d: nothing was dropped", seed)
			}
			r.load(again(without), again(spelled))
			if got := r.ids(); !slices.Equal(got, ids) {
				t.Fatalf("seed %d: ids %x, want %x", seed, got, ids)
			}
		}

		for _, literal := range []string{"'Ab'", "'Cd'", "'Ef'", "'Gh'", "'Ij'"} {
			other := again(strings.Replace(spelled, literal, schema.Lower(literal), 1))
			if p, err := planned(t, first, other); err == nil && len(p.Steps) == 0 {
				t.Fatalf("seed %d: the case of %s is ignored", seed, literal)
			}
		}
	}
}

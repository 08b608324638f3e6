// Package sqltest checks that a fleet answers SQL like one database. Give each of [Regions] the
// [Schema] and its [Inserts], ask the fleet the statements of [Everyday] and [Draw], and pass the
// answers to a [Judge].
package sqltest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Regions are the regions that have rows.
var Regions = []string{"ams", "iad", "nrt"}

// Schema is the schema file of every region. The table mixed has every affinity and collation. The
// table places has its own column region, and the same rows in every region.
const Schema = `
CREATE TABLE vms (id TEXT NOT NULL PRIMARY KEY, app TEXT, host TEXT, state TEXT, image TEXT,
	mem INTEGER, cpu REAL, created INTEGER, meta TEXT);
CREATE TABLE checks (id TEXT NOT NULL PRIMARY KEY, status TEXT);
CREATE TABLE hosts (name TEXT NOT NULL PRIMARY KEY, site TEXT);
CREATE TABLE apps (name TEXT NOT NULL PRIMARY KEY, team TEXT, want INTEGER);
CREATE TABLE mixed (id INTEGER NOT NULL PRIMARY KEY, word TEXT, folded TEXT COLLATE NOCASE,
	padded TEXT COLLATE RTRIM, whole INTEGER, ratio REAL, amount NUMERIC, untyped);
CREATE TABLE places (name TEXT NOT NULL PRIMARY KEY, region TEXT);
`

// mixedValues fill the table mixed. Many are equal under one affinity or collation only.
var mixedValues = []any{
	nil, nil, int64(0), int64(1), int64(2), int64(10), int64(-1), 1.0, 1.5, 10.0,
	"1", "01", "1.0", "10", "2", "1 ", "", " ", "a", "A", "a ", "ab", "AB", "B", "b  ", "é", "É", "it's", "a%", "iad", "IAD",
	[]byte("a"), []byte("1"),
}

// Inserts returns the statements that fill a region, one for each table. The rows are the same in
// every run: vms has 62 in ams, 144 in iad and 94 in nrt.
func Inserts(region string) []string {
	rows := allRows()
	var out []string
	for _, t := range tables {
		out = append(out, fmt.Sprintf("INSERT INTO %s (%s) VALUES %s",
			t.name, strings.Join(t.columns, ", "), strings.Join(rows[part{region, t.name}], ", ")))
	}
	return out
}

// part is one region's share of a table.
type part struct{ region, table string }

// tuples holds rows as SQL text.
type tuples map[part][]string

func (t tuples) add(region, table string, values ...any) {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = literal(v)
	}
	p := part{region, table}
	t[p] = append(t[p], "("+strings.Join(texts, ", ")+")")
}

func allRows() tuples {
	rng := rand.New(rand.NewPCG(1, 1))
	rows := tuples{}
	addMachines(rows, rng)
	for i := range 22 {
		rows.add(Regions[i%3], "apps", fmt.Sprintf("app%02d", i), fmt.Sprint("team", i%4), 5+rng.IntN(15))
	}
	for i := range 45 {
		values := []any{i}
		for range 7 {
			values = append(values, pick(rng, mixedValues))
		}
		rows.add(Regions[i%3], "mixed", values...)
	}
	for _, region := range Regions {
		for i := range 6 {
			rows.add(region, "hosts", fmt.Sprintf("%s-h%d", region, i), fmt.Sprint("site", i%2))
		}
		rows.add(region, "places", "site0", "iad")
		rows.add(region, "places", "site1", "europe")
		rows.add(region, "places", "site2", nil)
	}
	return rows
}

// addMachines fills vms and checks. The values of cpu and created are unique, so sorting by them
// has no ties. Those of cpu are binary fractions, so their sum is the same in any order.
func addMachines(rows tuples, rng *rand.Rand) {
	ids := rng.Perm(300)
	loads := rng.Perm(300)
	ages := rng.Perm(300)
	for i := range 300 {
		region := "nrt"
		if i < 62 {
			region = "ams"
		} else if i < 62+144 {
			region = "iad"
		}
		app := max(0, rng.IntN(24)-6)
		if i < 2 {
			app = 18 + i // these apps have one machine each
		}
		image := "image:v1"
		if region == "nrt" && app < 5 {
			image = "image:v2"
		}
		state := "started"
		if i%10 == 0 {
			state = "failed"
		} else if i%10 < 3 {
			state = "stopped"
		}
		id := fmt.Sprintf("m%03d", ids[i])
		meta := pick(rng, []any{`{"tier":"gold"}`, `{"tier":"free"}`, `{}`, nil})
		rows.add(region, "vms", id, fmt.Sprintf("app%02d", app), fmt.Sprintf("%s-h%d", region, rng.IntN(5)), state, image,
			256<<rng.IntN(4), float64(loads[i])/4, 1_790_000_000_000+int64(ages[i])*1_800_000, meta)
		if rng.IntN(10) > 0 {
			rows.add(region, "checks", id, pick(rng, []string{"passing", "passing", "passing", "failing"}))
		}
	}
}

func literal(v any) string {
	switch v := v.(type) {
	case nil:
		return "NULL"
	case string:
		return "'" + strings.ReplaceAll(v, "'", "''") + "'"
	case []byte:
		return fmt.Sprintf("x'%x'", v)
	case float64:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprint(v)
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

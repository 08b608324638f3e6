package sqlite_test

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// A node never runs the text of a definition that a peer sent. It parses and checks the
// definition, and writes the SQL itself. A definition that breaks a rule of schema files is
// withheld or has no effect, and the node shows the reason.
func TestHostileDefinitions(t *testing.T) {
	r := newRegion(t, "w1")
	const victim = "CREATE TABLE victim (id TEXT NOT NULL PRIMARY KEY, v TEXT)"
	r.load("w1", victim)
	r.exec("w1", "INSERT INTO victim VALUES ('a', 'safe')")
	db := r.nodes["w1"]
	good := schemarecord.Definition{Number: 100, Made: 1}.WithTable(parse(t, victim)[0])
	evil, version := record.Incarnation{Node: "evil", Boot: 1000, Bits: 1}, record.Sequence(0)
	send := func(name string, row []record.Value) {
		t.Helper()
		rec, err := schemarecord.TableOf().Record(row, "")
		if err != nil {
			t.Fatal(err)
		}
		version++
		push(t, db, pushed(evil, version, rec))
		if got := withheld(t, db); len(got) == 0 || got[0].Reason != store.ReasonConstraint {
			t.Errorf("%s: withheld %v", name, got)
		}
	}
	text := func(old, sql string) []record.Value {
		row := good.Row()
		body := strings.Replace(row[4].Data, old, sql, 1)
		if body == row[4].Data {
			t.Fatalf("%s is not in %s", old, body)
		}
		sum := sha256.Sum256([]byte(body))
		low := append(binary.BigEndian.AppendUint64(nil, ^uint64(good.Made)), sum[:8]...)
		row[3], row[4] = record.Of(low), record.Of(body)
		return row
	}
	for _, end := range []string{
		"; DROP TABLE victim", "; DELETE FROM victim", "; CREATE TRIGGER x AFTER INSERT ON victim BEGIN SELECT 1; END", "; ATTACH 'x.db' AS x", "; PRAGMA writable_schema = 1",
		"; CREATE TABLE second (id TEXT NOT NULL PRIMARY KEY)", "; CREATE INDEX i ON victim (no_such_column)", "; CREATE INDEX i ON victim (load_extension('x'))",
	} {
		send(end, text(`;\n`, end))
	}
	send("generated", text(`\"v\" TEXT`, `\"v\" TEXT, g AS ((SELECT max(v) FROM victim))`))
	send("expression", text(`\"v\" TEXT`, `\"v\" TEXT, g AS (1); DROP TABLE victim; --)`))
	send("name", text("victim", "fleet_machines"))
	send("cut", text("{", ""))
	forged := good.Row()
	forged[3] = record.Of([]byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"))
	send("rank", forged)
	other := good.Row()
	other[0] = record.Of(7)
	send("id", other)
	r.settle()
	r.all("SELECT * FROM victim", `[["a" "safe"]]`)
	r.all("SELECT count(*) FROM sqlite_schema WHERE type = 'trigger' AND name NOT LIKE '\\_fb\\_%' ESCAPE '\\'", "[[0]]")
	// What was withheld blocks the table until it is discarded, and says so.
	wide := strings.Replace(victim, "v TEXT", "v TEXT, w TEXT", 1)
	if err := r.tryLoad("w1", wide); err == nil || !strings.Contains(err.Error(), "'firebreak withheld list' and remove it with 'firebreak withheld discard'") {
		t.Errorf("a change below a withheld definition: %v", err)
	}
	for _, h := range withheld(t, db) {
		if err := db.Discard(t.Context(), h.Hash); err != nil {
			t.Error(err)
		}
	}
	r.load("w1", wide)
	r.exec("w1", "UPDATE victim SET w = 'still works'")
}

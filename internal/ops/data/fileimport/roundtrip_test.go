package fileimport_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/ops/data/shell"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// anyText returns random text with characters that are special in CSV, JSON or
// the import rules.
func anyText(r *rand.Rand) string {
	parts := []string{"", "a", "5", "1.5", "1,5", "007", "true", "inf", "-inf", "NULL", "null", "x'00'", "x'0'", `"`, `""`, "'", ",", ";", "\t", "|", "\n", "\r\n", "\r", " ", "\u00a0",
		"\ufeff", "\ufffd", "é", "\U0001F525", "\x01", "\x00", "sep=;", "{", `{"blob":"00"}`, `\N`, "\u2028", "#", "--", "=1+1"}
	var b strings.Builder
	for range r.IntN(4) {
		b.WriteString(parts[r.IntN(len(parts))])
	}
	return b.String()
}

func anyNumber(r *rand.Rand) record.Value {
	switch r.IntN(6) {
	case 0:
		return record.Of(math.Inf(1 - 2*r.IntN(2)))
	case 1:
		return record.Of(math.Float64frombits(r.Uint64()))
	case 2:
		return record.Of(float64(r.IntN(2_000_000)-1_000_000) / 1000)
	}
	return record.Value{}
}

// An import of the shell's output gives equal rows, for every type of value. NULL and the
// empty text stay apart, and the text `007` stays a text, in CSV and in NDJSON. A CSV file cannot
// have a NUL byte: it is refused, and imported once the rows with one are gone.
func TestWhatIsPrintedCanBeImported(t *testing.T) {
	n := startTarget(t)
	seed := seeded.First(t)
	r := rand.New(rand.NewPCG(seed, 0))
	var sql strings.Builder
	literal := func(v record.Value) string {
		switch v.Type {
		case record.Text:
			return fmt.Sprintf("CAST(x'%x' AS TEXT)", v.Data)
		case record.Real:
			if math.IsInf(v.Real, 0) {
				return strings.Replace(sqlvalue.Text(v), "inf", "9e999", 1)
			}
		}
		return sqlvalue.Text(v)
	}
	for i := range 400 {
		t := record.Of(anyText(r))
		b := []record.Value{{}, record.Of([]byte(anyText(r))), record.Of(anyText(r)), record.Of(int64(r.Uint64())), anyNumber(r)}[r.IntN(5)]
		integer := []record.Value{{}, record.Of(int64(r.Uint64())), record.Of(r.IntN(3))}[r.IntN(3)]
		if r.IntN(5) == 0 {
			t = record.Value{}
		}
		fmt.Fprintf(&sql, "INSERT INTO types VALUES (%s, %s, %s, %s, %s);\n", literal(record.Of(fmt.Sprint(anyText(r), "#", i))), literal(integer), literal(anyNumber(r)), literal(t), literal(b))
	}
	n.Exec(sql.String())
	const all = "SELECT * FROM types ORDER BY id"
	export := func(mode shell.Mode) string {
		var printed strings.Builder
		err := n.Client.Session(t.Context(), func(ctx context.Context, conn *client.Conn) error {
			return shell.Run(ctx, shell.Config{
				DB: query.Node{Conn: conn, Timeout: time.Minute}, Mode: mode, Script: true,
				Lines: shell.NewScript(strings.NewReader(all)), Out: &printed, Err: t.Output(),
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		return printed.String()
	}
	for _, mode := range []shell.Mode{shell.NDJSON, shell.JSON, shell.CSV} {
		kind := "ndjson"
		if mode == shell.CSV {
			kind = "csv"
			if got := n.text(kind, "types", export(mode), detected); got.code != 2 || !strings.Contains(got.err, "not UTF-8 text") {
				t.Fatalf("seed %d, NUL in CSV: %v", seed, got)
			}
			n.Exec("DELETE FROM types WHERE instr(CAST(id AS BLOB), x'00') OR instr(CAST(t AS BLOB), x'00') OR typeof(b) = 'text' AND instr(CAST(b AS BLOB), x'00')")
		}
		want, err := n.Query(all)
		if err != nil {
			t.Fatal(err)
		}
		printed := export(mode)
		n.Exec("DELETE FROM types")
		if got := n.text(kind, "types", printed, detected); got.code != 0 {
			t.Fatalf("seed %d, %s: %v", seed, mode, got)
		}
		got, err := n.Query(all)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Fatalf("seed %d, %s: %v (-printed +imported):\n%s", seed, mode, err, diff)
		}
	}
}

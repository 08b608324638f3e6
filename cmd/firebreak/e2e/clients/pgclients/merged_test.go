//go:build integration

package pgclients

import (
	"bytes"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/internal/testkit/sqltest"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// mergedWorld is a fleet with the rows of package sqltest, and one router.
type mergedWorld struct {
	world
	judge *sqltest.Judge
	url   string        // of the database merged
	pace  *rate.Limiter // keeps HTTP requests below the router's rate limit
}

func startMerged(t *testing.T) *mergedWorld {
	w := &mergedWorld{world: world{certs: t.TempDir()}, judge: sqltest.NewJudge(t), pace: rate.NewLimiter(45, 1)}
	w.binary = harness.Build(t, "cmd/firebreak")
	harness.Check(t, os.WriteFile(w.file("schema.sql"), []byte(sqltest.Schema), 0o600))
	var err error
	w.Fleet, err = real.Open(real.Config{
		Spec:      devfleet.Spec{Regions: []fleet.Region{"ams", "iad", "nrt"}, Workers: 1, Globals: 1, Routers: 1},
		Processes: true, Binary: w.binary, Schema: w.file("schema.sql"),
	})
	harness.Check(t, err)
	t.Cleanup(func() { harness.Check(t, w.Close()) })
	w.router = w.Plan().Of(devfleet.Router)[0]
	w.url = strings.Replace(plain(w.router), "/regions", "/merged", 1)
	harness.Check(t, w.StartAll(t.Context()))
	w.firebreak(t, "tls", "issue", "--dir", filepath.Join(w.Dir(), "ca"), "--out", w.certs, "--role", "client", "--name", "tool--reader", "--file", "tool")
	for _, n := range w.Plan().Of(devfleet.Region) {
		w.firebreak(t, "exec", "--socket", w.Socket(n), strings.ReplaceAll(strings.Join(sqltest.Inserts(string(n.Region)), ";"), "INSERT", "REPLACE"))
	}
	harness.Await(t, "the router reaches all regions", func() error {
		return w.overGRPC(t, sqltest.Statement{SQL: "SELECT count(*) FROM vms"})
	})
	return w
}

const pythonReadsMerged = `count: 300
exists: False
regions: [('ams', 62), ('iad', 144), ('nrt', 94)]
copies: ['ams', 'iad', 'nrt']
value: site1
one region: 144
two regions: 156
`

func TestEveryInterfaceAnswersLikeOneDatabase(t *testing.T) {
	w := startMerged(t)
	seed := seeded.First(t)
	statements := func(drawn int) []sqltest.Statement { // each interface gets other seeds
		all := sqltest.Everyday()
		for range drawn {
			all = append(all, sqltest.Draw(rand.New(rand.NewPCG(seed, 1))))
			seed++
		}
		return all
	}
	each := func(name string, all []sqltest.Statement, check func(*testing.T, sqltest.Statement) error) {
		t.Run(name, func(t *testing.T) {
			for _, s := range all {
				if err := check(t, s); err != nil {
					t.Errorf("%v\n%v", s, err)
				}
			}
		})
	}
	each("gRPC", statements(1000), w.overGRPC)
	each("HTTP", statements(150), w.overHTTP)
	each("query", statements(40), w.overQuery)
	each("pq", portable(statements(1000)), w.overDriver(t, "postgres", ""))
	each("pgx", portable(statements(1000)), w.overDriver(t, "pgx", "&default_query_exec_mode=exec"))
	each("pgx prepared", statements(0), w.overDriver(t, "pgx", ""))
	script := statements(300)
	t.Run("sql", func(t *testing.T) { w.overShell(t, script) })
	w.check(t, program{"python", "python/sqlalchemy", []string{"python3", "testdata/merged.py"}}, pythonReadsMerged, w.url)
	session{
		"the two databases", plain(w.router), "SELECT count(*) FROM vms;\n\\l\n\\c merged\nSELECT count(*) FROM vms;",
		`^ams\|62\n.*\nmerged\|.*\nregions\|.*\n300\n$`,
	}.check(t)
	session{"unknown region", w.url, "SELECT count(*) FROM vms WHERE region='idd'", `^WARNING: [^\n]*idd[^\n]* is not among the regions[^\n]*\n0\n$`}.check(t)
	session{
		"cursor", w.url, "BEGIN; DECLARE c CURSOR FOR SELECT region, count(*) FROM vms GROUP BY 1 ORDER BY 2; FETCH 2 c; SELECT 'then'; FETCH ALL c;",
		`\nams\|62\nnrt\|94\nthen\niad\|144\n$`,
	}.check(t)
	t.Run("binary COPY", w.copyBinary)

	harness.Check(t, w.Kill(t.Context(), w.Plan().In("nrt")...))
	t.Run("without a region", w.withoutNRT)
}

// copyBinary sends a plain COPY, and then those that DuckDB's extension for PostgreSQL writes.
func (w *mergedWorld) copyBinary(t *testing.T) {
	conn, err := pgconn.Connect(t.Context(), w.url)
	harness.Check(t, err)
	defer conn.Close(t.Context())
	const (
		header = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00"
		row    = "\x00\x01" + "\x00\x00\x00\x08" + "\x00\x00\x00\x00\x00\x00\x01\x2c" // one value of eight bytes: 300
	)
	for _, sql := range []string{
		"COPY (SELECT count(*) FROM vms) TO STDOUT (FORMAT binary)",
		`COPY (SELECT "count" FROM (SELECT count(*) FROM vms) AS __unnamed_subquery ) TO STDOUT (FORMAT "binary");`,
		`COPY (SELECT "count(*)+0" FROM (SELECT count(*)+0 FROM vms) AS __unnamed_subquery ) TO STDOUT (FORMAT "binary");`,
		`COPY (SELECT count(*) FROM "public"."vms" WHERE ("id" > 'a' COLLATE "C")) TO STDOUT (FORMAT "binary");`,
	} {
		var out bytes.Buffer
		_, err = conn.CopyTo(t.Context(), &out, sql)
		if want := header + row + "\xff\xff"; err != nil || out.String() != want {
			t.Errorf("%s\ngot %q, %v; want %q", sql, out.String(), err, want)
		}
	}
}

func (w *mergedWorld) withoutNRT(t *testing.T) {
	const count = "SELECT count(*) FROM vms"
	session{"error", w.url, count, `^ERROR:  58000: [^\n]*nrt`}.check(t)
	session{"warning", w.url, "BEGIN; SET LOCAL firebreak.partial = on;" + count, `^BEGIN\nSET\nWARNING: [^\n]*nrt[^\n]*\n206\n$`}.check(t)
	session{"other regions", w.url, count + " WHERE region IN ('ams', 'iad')", `^206\n$`}.check(t)
	if r := w.command(t, "", "query", count); r.Code != exit.Partial || !strings.Contains(r.Out, "206") || !strings.Contains(r.Err, "nrt") {
		t.Error(r)
	}
	if r := w.command(t, ".tables vm%\n"+count, "sql"); r.Code != exit.Partial || r.Out != "vms\n" || !strings.Contains(r.Err, "nrt") {
		t.Error(r)
	}
}

func (w *mergedWorld) overGRPC(t *testing.T, s sqltest.Statement) error {
	stream, err := routerv1.NewRouterServiceClient(w.Conn(w.router)).Query(t.Context(), &routerv1.QueryRequest{
		Sql: s.SQL, Args: sqlvalue.ToRow(s.Args).GetValues(), Merged: true, TimeoutMs: time.Minute.Milliseconds(),
	})
	var got sqltest.Result
	for err == nil {
		var m *routerv1.QueryResponse
		m, err = stream.Recv()
		got.Columns = append(got.Columns, m.GetColumns()...)
		for _, row := range m.GetRows() {
			got.Rows = append(got.Rows, sqlvalue.FromRow(row))
		}
		if m.GetEnd().GetComplete() {
			return w.judge.Check(s, got)
		}
	}
	return fmt.Errorf("no complete answer: %w", err)
}

func (w *mergedWorld) overHTTP(t *testing.T, s sqltest.Statement) error {
	request, err := json.Marshal(map[string]any{"sql": s.SQL, "args": sqlvalue.Row(s.Args)})
	harness.Check(t, err)
	harness.Check(t, w.pace.Wait(t.Context()))
	resp, err := http.Post("http://"+w.router.HTTP+"/api/v1/query?merged=true", "application/json", bytes.NewReader(request))
	harness.Check(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	harness.Check(t, err)
	if !bytes.Contains(body, []byte(`"complete":true`)) {
		return fmt.Errorf("no complete answer: %s", body)
	}
	return w.judge.Check(s, results(t, string(body), parseHTTP)[0])
}

// parseHTTP decodes a value of an HTTP answer, where a blob is a list of bytes.
func parseHTTP(raw json.RawMessage) (record.Value, error) {
	if raw[0] != '[' {
		return sqlvalue.ParseAPI(raw)
	}
	var blob []byte
	err := json.Unmarshal(raw, &blob)
	return record.Of(blob), err
}

// command runs the program with --merged.
func (w *mergedWorld) command(t *testing.T, input string, args ...string) exectest.Result {
	cmd := exec.CommandContext(t.Context(), w.binary, append(args, "--merged", "--timeout=1m", "--router", w.router.GRPC,
		"--ca", w.file("ca.pem"), "--cert", w.file("tool.pem"), "--key", w.file("tool.key"))...)
	cmd.Stdin = strings.NewReader(input)
	return exectest.Run(t, cmd)
}

func (w *mergedWorld) overQuery(t *testing.T, s sqltest.Statement) error {
	args := []string{"query", s.SQL, "-o", "ndjson"}
	for _, arg := range s.Args {
		args = append(args, "--arg="+string(sqlvalue.AppendJSON(nil, arg)))
	}
	r := w.command(t, "", args...)
	if r.Code != 0 {
		return errors.New(r.String())
	}
	return w.judge.Check(s, results(t, r.Out, sqlvalue.ParseJSON)[0])
}

func (w *mergedWorld) overShell(t *testing.T, statements []sqltest.Statement) {
	var script strings.Builder
	for _, s := range statements {
		script.WriteString(s.Inline().SQL + ";\n")
	}
	r := w.command(t, script.String(), "sql", "-o", "ndjson")
	got := results(t, r.Out, sqlvalue.ParseJSON)
	if r.Code != 0 || len(got) != len(statements) {
		t.Fatalf("exit code %d after %d of %d results: %s", r.Code, len(got), len(statements), r.Err)
	}
	for i, s := range statements {
		if err := w.judge.Check(s.Inline(), got[i]); err != nil {
			t.Error(err)
		}
	}
}

// results decodes lines of JSON. Each line with columns begins a result.
func results(t *testing.T, text string, parse func(json.RawMessage) (record.Value, error)) (all []sqltest.Result) {
	for line := range strings.Lines(text) {
		var decoded struct {
			Columns []string
			Row     []json.RawMessage
		}
		harness.Check(t, json.Unmarshal([]byte(line), &decoded))
		if decoded.Columns != nil {
			all = append(all, sqltest.Result{Columns: decoded.Columns})
		}
		var row []record.Value
		for _, raw := range decoded.Row {
			v, err := parse(raw)
			harness.Check(t, err)
			row = append(row, v)
		}
		if row != nil {
			last := &all[len(all)-1]
			last.Rows = append(last.Rows, row)
		}
	}
	return all
}

// translated matches what has PostgreSQL's meaning at the port: casts, LIKE, and numbers in quotes.
var translated = regexp.MustCompile(`CAST|LIKE|'[\d.]+ ?'`)

// mixesTypes matches the errors for n = 'a' and sum(name), which PostgreSQL refuses too.
var mixesTypes = regexp.MustCompile(`" is not a valid (bigint|double precision|numeric)|got (text|bytea) where`)

// withSQLitesNulls spells out SQLite's order of NULLs, which is not PostgreSQL's.
var withSQLitesNulls = strings.NewReplacer(" DESC NULLS", " DESC NULLS", " DESC", " DESC NULLS LAST", " ASC", " ASC NULLS FIRST")

// portable returns the statements that mean the same at the port as in SQLite.
func portable(all []sqltest.Statement) (same []sqltest.Statement) {
	for _, s := range all {
		if s := s.Inline(); !translated.MatchString(s.SQL) {
			s.SQL = withSQLitesNulls.Replace(s.SQL)
			same = append(same, s)
		}
	}
	return same
}

func (w *mergedWorld) overDriver(t *testing.T, driver, parameters string) func(*testing.T, sqltest.Statement) error {
	db, err := sql.Open(driver, w.url+parameters)
	harness.Check(t, err)
	t.Cleanup(func() { db.Close() })
	return func(t *testing.T, s sqltest.Statement) error {
		want, err := w.judge.Answer(s)
		harness.Check(t, err)
		_, rows, err := queryStandard(t.Context(), db, s.SQL)
		if err != nil && mixesTypes.MatchString(err.Error()) && !slices.ContainsFunc(sqltest.Everyday(), func(e sqltest.Statement) bool { return e.SQL == s.SQL || withSQLitesNulls.Replace(e.SQL) == s.SQL }) {
			return nil
		} else if err != nil {
			return err
		}
		got := make([][]record.Value, len(rows))
		for i, row := range rows {
			for _, v := range row {
				got[i] = append(got[i], record.Of(v))
			}
		}
		return sqltest.Compare(s, want.Rows, got, withoutType)
	}
}

// withoutType shows a value without its type, because all values of a PostgreSQL column have the same.
func withoutType(v record.Value) string {
	text := v.Data
	if v.Type != record.Text && v.Type != record.Blob {
		text = v.String()
	}
	if digits, ok := strings.CutPrefix(text, `\x`); ok { // a blob in a column of text
		blob, _ := hex.DecodeString(digits)
		text = string(blob)
	}
	if number, err := strconv.ParseFloat(text, 64); err == nil {
		return fmt.Sprint(number)
	}
	return text
}

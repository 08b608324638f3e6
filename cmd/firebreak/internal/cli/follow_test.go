package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
)

const corrosionSchema = `CREATE TABLE hosts (id TEXT NOT NULL PRIMARY KEY, region TEXT NOT NULL DEFAULT '', seen TIMESTAMP);
	CREATE TABLE ports (id INTEGER NOT NULL PRIMARY KEY)`

// move is an agent with the hosts h1 to h4, and a node.
type move struct {
	t     *testing.T
	agent *corrosiontest.Agent
	node  *realNode
}

func startMove(t *testing.T, cfg corrosiontest.Config) move {
	t.Helper()
	cfg.Schema = corrosionSchema
	m := move{t, corrosiontest.Start(t, cfg), startNode(t)}
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('h1', 'iad'), ('h2', 'iad'), ('h3', 'iad'), ('h4', 'iad')")
	m.node.WaitReady()
	return m
}

func (m move) arguments(direction string, more ...string) []string {
	return append([]string{"follow", "corrosion", direction, m.agent.URL(), "--timeout", "1m"}, more...)
}

// run runs follow to its end, and wants an exit code and words in its output.
func (m move) run(code int, direction string, flags []string, want ...string) outcome {
	m.t.Helper()
	got := m.node.run("", m.arguments(direction, flags...)...)
	for _, w := range want {
		if !strings.Contains(got.out+got.err, w) {
			m.t.Errorf("%s %q does not say %q: %v", direction, flags, w, got)
		}
	}
	if got.code != code {
		m.t.Fatalf("%s %q: want exit %d: %v", direction, flags, code, got)
	}
	return got
}

func TestFollowPrintsItsProgressAndObeysItsFlags(t *testing.T) {
	m := startMove(t, corrosiontest.Config{})
	f := m.node.background(m.arguments("--from", "--tables", "hosts", "--where", "hosts: id < 'h3'", "--every", "50ms")...)
	f.says("hosts: 2 rows in Corrosion; wrote 2")
	m.agent.Miss(true)
	m.agent.Exec("DELETE FROM hosts WHERE id = 'h1'")
	f.says("hosts: 1 rows in Corrosion; wrote 0 and deleted 1")
	if code := f.stop(); code != 0 || strings.Contains(f.text(), "ports") {
		t.Errorf("exit %d\n%s", code, f.text())
	}
	if plan := m.node.ok("", "schema", "plan", m.node.SchemaDir); strings.Contains(plan, "drop") {
		t.Errorf("the node's files would drop what the follower has added:\n%s", plan)
	}
	m.agent.Exec("DELETE FROM hosts")
	m.run(1, "--from", words("--once -o ndjson"), `{"event":"held","table":"hosts"`, " 1 conflicting rows")
	m.run(0, "--from", words("--once --allow-shrink"), "deleted 1 in Firebreak")
	m.node.Exec("INSERT INTO hosts (id) VALUES ('h5')")
	m.run(0, "--to", words("--once"), "wrote 1 and deleted 0 in Corrosion")

	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	m.run(1, "--to", words("--once -o ndjson"), `{"event":"held","table":"hosts","text":"Corrosion keeps the row id=h5`, `"held":1`)
	m.run(0, "--to", words("--once --overwrite"), "wrote 1 ")
	undo := filepath.Join(os.Getenv("XDG_STATE_HOME"), "firebreak", "follow-undo.ndjson")
	m.run(0, "--to", words("--restore", undo), "restored 1 rows in Corrosion")
	if got := m.agent.Rows("SELECT region FROM hosts")[0][0].Data; got != "ams" {
		t.Errorf("after the restore, the region is %q", got)
	}
}

func TestCompareNamesRowsAndColumnsAndWritesNothing(t *testing.T) {
	m := startMove(t, corrosiontest.Config{})
	m.run(0, "--from", words("--once"))
	m.run(0, "--from", words("--compare --grace 1h"), "DIFFER") // equal sides do not wait
	other := corrosiontest.Start(t, corrosiontest.Config{Schema: corrosionSchema})
	m.run(1, "--from", words("--compare --grace 10ms --tables hosts --agents", other.URL()),
		"hosts at "+other.URL(), "missing in corrosion", "not compared: ports: the table", "not compared: agents other than")

	m.agent.Exec("DELETE FROM hosts WHERE id = 'h1'")
	m.agent.Exec("UPDATE hosts SET region = 'ams', seen = 1 WHERE id = 'h3'")
	m.node.Exec("DELETE FROM hosts WHERE id IN ('h2')")
	m.run(1, "--from", words("--compare --grace 10ms"), "id=h1  missing in corrosion", "id=h2  missing in firebreak", "id=h3  columns region, seen")
	m.run(1, "--from", words("--compare --grace 10ms --limit 1"), "2 more rows differ: --limit 3")
	const want = `{"equal":false,"tables":[{"table":"hosts","key_columns":["id"],"corrosion_rows":3,"firebreak_rows":3,"in_flight":0,"lasting":3,"differences":[` +
		`{"key":["h1"],"missing_in":"corrosion"},{"key":["h2"],"missing_in":"firebreak"},{"key":["h3"],"columns":["region","seen"]}]}],"problems":[],"not_compared":[{"table":"ports",`
	for _, direction := range []string{"--from", "--to"} {
		got := m.run(1, direction, words("--compare --grace 10ms --tables hosts --limit 3 -o json"))
		if text := regexp.MustCompile(`,"for_ms":\d+`).ReplaceAllString(got.out, ""); !strings.HasPrefix(text, want) {
			t.Errorf("%s:\n%swant\n%s", direction, text, want)
		}
	}
	if got := m.node.Rows("SELECT id FROM hosts WHERE region = 'iad' ORDER BY id"); got != `["h1"] ["h3"] ["h4"]` {
		t.Errorf("the node has %s", got)
	}
	if n := m.agent.Transactions(); n != 0 {
		t.Errorf("%d transactions in Corrosion", n)
	}

	f := m.node.background(m.arguments("--from", words("--compare --grace 10ms --every 1ms --for 1h -o ndjson")...)...)
	f.says(`"equal":false`)
	m.run(0, "--from", words("--once --overwrite"))
	f.says(`"equal":true`)
	if code := f.stop(); code != 0 {
		t.Errorf("the last comparison does not decide the exit code: %d", code)
	}
}

func TestFollowUsesHTTPSAndAToken(t *testing.T) {
	m := startMove(t, corrosiontest.Config{Token: "secret", TLS: true})
	m.run(6, "--from", nil, "--corrosion-ca")
	flags := words("--once --corrosion-ca", m.node.File("ca.pem", string(m.agent.Authority())))
	m.run(6, "--from", flags, "--token-file")
	m.run(2, "--from", append(flags, "--token-file", m.node.File("token", "two words")), "must contain only the token")
	m.run(0, "--from", append(flags, "--token-file", m.node.File("token", "secret\n")), "create table hosts")
}

func TestFollowExplainsWrongUsage(t *testing.T) {
	m := startMove(t, corrosiontest.Config{})
	for want, flags := range map[string][]string{
		"give one direction":          {"--to", m.agent.URL()},
		"as http://HOST:PORT":         {"--from", "localhost:1"},
		"Corrosion has no such table": {"--tables", "nosuch"},
		"name each table once":        {"--tables", "hosts,ports=hosts"},
		"one SQL condition":           {"--where", "hosts: 0) OR (1"},
		"combine the two with AND":    {"--where", "hosts: 1", "--where", "hosts: 2"},
		"--compare writes nothing":    {"--compare", "--once"},
		"require --compare":           {"--grace", "1s"},
		"--overwrite would apply":     {"--overwrite"},
		"select its lines":            {"--restore", "f", "--once"},
		"--restore: open":             {"--restore", "nosuch"},
		`--agents "b"`:                {"--compare", "--agents", "b"},
		"add --once":                  {"--allow-shrink"},
	} {
		m.run(2, "--from", flags, want)
	}
	m.run(1, "--from", words("--from", m.agent.URL()+"/elsewhere"), "404", "api.addr")
	m.agent.Stop()
	m.run(5, "--from", nil, "no answer from Corrosion")
}

func TestFollowWithoutAHomeSavesRowsInATemporaryDirectory(t *testing.T) {
	m := startMove(t, corrosiontest.Config{})
	m.run(0, "--from", words("--once"))
	m.agent.Exec("DELETE FROM hosts WHERE id = 'h1'")
	dir := t.TempDir()
	for name, value := range map[string]string{"HOME": "", "XDG_STATE_HOME": "", "TMPDIR": dir} {
		t.Setenv(name, value)
	}
	m.run(0, "--from", words("--once"), "deleted 1 in Firebreak", "save rows in "+dir)
}

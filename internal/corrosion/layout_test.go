package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/lab/corrosiontest"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// loadFile adds a file to the node's schema directory, and restarts the node.
func (m move) loadFile(sql string) {
	m.t.Helper()
	m.node.stop()
	if err := os.WriteFile(filepath.Join(m.node.cfg.Schema, "b.sql"), []byte(sql), 0o600); err != nil {
		m.t.Fatal(err)
	}
	m.node.start()
}

func TestFollowedTablesAndSchemaFilesDoNotDropEachOther(t *testing.T) {
	m := startMove(t, corrosionSchema+"CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', region TEXT)")
	m.addHosts(1)
	m.node.ok("", "exec", "INSERT INTO machines (id, port) VALUES ('m1', 80)")
	m.agent.Exec("INSERT INTO machines VALUES ('m1', 'web', 'iad')")
	m.run(0, "--from", words("--once"), "machines: in Firebreak: add column region")
	if plan := m.node.ok("", "schema", "plan", m.node.cfg.Schema); strings.Contains(plan, "drop") {
		t.Errorf("the node's files would drop something:\n%s", plan)
	}
	m.loadFile(corrosionSchema) // the files take the tables over
	m.nodeHas(hostList, "h1:iad")
	m.nodeHas("SELECT app || port || region || (SELECT count(*) FROM pairs) FROM machines", "web80iad0")
	m.run(1, "--to", words("--once"), "column port is left out, because Corrosion lacks it; add it to the schema files", "pairs: left out")
	m.agent.Migrate("ALTER TABLE machines ADD port INTEGER; ALTER TABLE machines ADD doc TEXT")
	m.run(0, "--to", words("--once"))
	m.agentHas("SELECT port FROM machines", "80")
}

func TestAddSchemaNeitherDropsNorMakesLocalTables(t *testing.T) {
	n := startNode(t)
	conn, err := rpc.DialSocket(n.socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for sql, want := range map[string]codes.Code{
		"DROP TABLE IF EXISTS pairs":                        codes.OK,
		"CREATE TABLE types (id TEXT NOT NULL PRIMARY KEY)": codes.OK,
		"-- firebreak: local\nCREATE TABLE scratch (id)":    codes.InvalidArgument,
	} {
		got, err := regionpb.NewRegionServiceClient(conn).AddSchema(t.Context(), &regionpb.AddSchemaRequest{Files: []*regionpb.SchemaFile{{Sql: sql}}})
		if status.Code(err) != want || len(got.GetPlan().GetSteps()) > 0 {
			t.Errorf("%s: %v, %v", sql, got, err)
		}
	}
}

func TestFollowTakesTablesColumnsAndIndexesThatComeLater(t *testing.T) {
	m := startMove(t, corrosionSchema)
	m.addHosts(1)
	f := m.follow("--from", "--every", "50ms").says("wrote 1")
	m.agent.Migrate("ALTER TABLE hosts ADD cpus INTEGER NOT NULL DEFAULT 1; CREATE INDEX by_v ON ports (v); CREATE TABLE apps (name TEXT NOT NULL PRIMARY KEY)")
	m.agent.Exec("UPDATE hosts SET cpus = 8")
	m.agent.Exec("INSERT INTO apps VALUES ('web')")
	m.nodeHas("SELECT name || cpus FROM apps, hosts", "web8")
	f.says("add column cpus", "create index by_v")

	m.agent.Migrate("ALTER TABLE hosts DROP cpus")
	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	m.nodeHas("SELECT region || cpus FROM hosts", "ams8")
}

func TestTablesThatFirebreakCannotTakeHaveRemedies(t *testing.T) {
	m := startMove(t, `CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY);
		CREATE TABLE fleet_machines (id TEXT NOT NULL PRIMARY KEY, app TEXT); CREATE INDEX fleet_apps ON fleet_machines (app);
		CREATE TABLE pairs (id TEXT NOT NULL PRIMARY KEY);
		CREATE TABLE users (id TEXT NOT NULL PRIMARY KEY, mail TEXT UNIQUE)`)
	for _, table := range []string{"good", "fleet_machines", "pairs", "users"} {
		m.agent.Exec("INSERT INTO " + table + " (id) VALUES ('a')")
	}
	m.run(1, "--from", words("--once"), "good: 1 rows", "--tables fleet_machines=my_fleet_machines", "--tables pairs=my_pairs", "(rule unique)", "put a corrected one into the node's schema files")
	m.run(2, "--from", words("--tables good,users"), "table users:", "(rule unique)")
	m.run(1, "--from", words("--compare"), "the node has no table users")
	m.run(0, "--from", words("--once --tables good"))

	m.loadFile("CREATE TABLE users (id TEXT NOT NULL PRIMARY KEY, mail TEXT);")
	renamed := words("--once --tables fleet_machines=my_fleet_machines,pairs=my_pairs,users")
	m.run(0, "--from", renamed)
	m.nodeHas("SELECT count(*) FROM my_fleet_machines, my_pairs, users", "1")
	m.node.ok("", "exec", "UPDATE my_fleet_machines SET app = 'web'")
	m.run(0, "--to", renamed)
	m.agentHas("SELECT app FROM fleet_machines", "web")
}

func TestWhatCorrosionCannotStreamIsStillFollowed(t *testing.T) {
	m := startMove(t, corrosionSchema+"CREATE TABLE near (region TEXT NOT NULL PRIMARY KEY)")
	m.agent.Exec("CREATE TABLE scratch (id TEXT NOT NULL PRIMARY KEY)")
	m.agent.Exec("INSERT INTO near VALUES ('iad')")
	m.run(0, "--from", words("--once"))
	m.follow("--from", "--tables", "scratch", "--every", "50ms").says("does not stream its changes", "0 rows")
	m.follow("--from", "--tables", "hosts", "--where", "hosts: region IN near").says("0 rows")
	m.agent.Exec("INSERT INTO scratch VALUES ('a')")
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('a', 'iad'), ('b', 'ams')")
	m.nodeHas("SELECT count(*) FROM scratch", "1")
	m.nodeHas(hostList, "a:iad")
	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	m.nodeHas(hostList, "")
}

func TestFollowUsesHTTPSAndAToken(t *testing.T) {
	m := move{t, corrosiontest.Start(t, corrosiontest.Config{Schema: corrosionSchema, Token: "secret", TLS: true}), startNode(t)}
	m.run(6, "--from", nil, "--corrosion-ca")
	flags := words("--once --corrosion-ca", m.node.file("ca.pem", string(m.agent.Authority())))
	m.run(6, "--from", flags, "--token-file")
	m.run(2, "--from", append(flags, "--token-file", m.node.file("token", "two words")), "the token and nothing else")
	m.run(0, "--from", append(flags, "--token-file", m.node.file("token", "secret\n")), "create table hosts")
}

func TestFollowExplainsWrongUsage(t *testing.T) {
	m := startMove(t, corrosionSchema)
	for want, flags := range map[string][]string{
		"give one direction":          {"--to", m.agent.URL()},
		"as http://HOST:PORT":         {"--from", "localhost:1"},
		"Corrosion has no such table": {"--tables", "nosuch"},
		"name each table once":        {"--tables", "hosts,ports=hosts"},
		"use Corrosion's name":        {"--where", "host: region = 'iad'"},
		"no such column: regoin":      {"--where", "hosts: regoin = 'iad'"},
		"one SQL condition":           {"--where", "hosts: 0) OR (1"},
		"join both with AND":          {"--where", "hosts: 1", "--where", "hosts: 2"},
		"--compare writes nothing":    {"--compare", "--once"},
		"belong to --compare":         {"--grace", "1s"},
	} {
		m.run(2, "--from", flags, want)
	}
	m.run(1, "--from", words("--from", m.agent.URL()+"/elsewhere"), "404", "api.addr")
	m.agent.Stop()
	m.run(5, "--from", nil, "no answer from Corrosion")
}

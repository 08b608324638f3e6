package corrosion_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// corrosionSchema has what is usual in Corrosion's schemas. The node of the tests has a
// table machines of its own, which is similar, and lacks the others.
const corrosionSchema = `
CREATE TABLE hosts (
	id TEXT NOT NULL PRIMARY KEY, -- with a comment, (and a parenthesis
	region TEXT NOT NULL DEFAULT '',
	doc JSON NOT NULL DEFAULT '{}',
	seen TIMESTAMP,
	label TEXT AS (json_extract(doc, '$.label'))
);
CREATE INDEX hosts_region ON hosts (region, label) WHERE region <> '';
CREATE TABLE "Ports" (host BLOB NOT NULL, [order] INTEGER NOT NULL, v, PRIMARY KEY (host, [order] DESC)) WITHOUT ROWID;
`

const (
	hostList  = "SELECT coalesce(group_concat(id || ':' || region, ' ' ORDER BY id), '') FROM hosts"
	hostCount = "SELECT count(*) FROM hosts"
)

// move is an agent and a node.
type move struct {
	t      *testing.T
	agent  *corrosiontest.Agent
	node   *fleettest.Database
	client regionpb.RegionServiceClient
	admin  adminpb.AdminServiceClient
	undo   string // path of the undo file
}

func newMove(t *testing.T, agent *corrosiontest.Agent, node *fleettest.Database) move {
	return move{t: t, agent: agent, node: node, undo: filepath.Join(t.TempDir(), "undo")}.at(node.Socket)
}

func startMove(t *testing.T, schema string) move {
	t.Helper()
	return newMove(t, corrosiontest.Start(t, corrosiontest.Config{Schema: schema}), fleettest.StartDatabase(t))
}

// at returns the move with followers that use a socket.
func (m move) at(socket string) move {
	m.t.Helper()
	conn, err := rpc.DialSocket(socket)
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { conn.Close() })
	m.client = regionpb.NewRegionServiceClient(conn)
	m.admin = adminpb.NewAdminServiceClient(conn)
	return m
}

// option changes the configuration of a follower.
type option func(*corrosion.Config) error

func forward(*corrosion.Config) error         { return nil }
func back(cfg *corrosion.Config) error        { cfg.Back = true; return nil }
func often(cfg *corrosion.Config) error       { cfg.Every = 50 * time.Millisecond; return nil }
func allowShrink(cfg *corrosion.Config) error { cfg.AllowShrink = true; return nil }
func overwrite(cfg *corrosion.Config) error   { cfg.Overwrite = true; return nil }

func others(agent *corrosiontest.Agent) option {
	return func(cfg *corrosion.Config) error {
		a, err := corrosion.NewAgent(corrosion.AgentConfig{URL: agent.URL(), Timeout: time.Minute})
		cfg.Others = append(cfg.Others, a)
		return err
	}
}

func tables(names ...string) option {
	return func(cfg *corrosion.Config) (err error) {
		cfg.Tables, err = corrosion.ParseNames(names)
		return err
	}
}

func where(filters ...string) option {
	return func(cfg *corrosion.Config) (err error) {
		cfg.Where, err = corrosion.ParseFilters(filters)
		return err
	}
}

// config returns the configuration of a follower that reports to a log. Without the option often it
// never sweeps by itself, so what arrives has come by the stream.
func (m move) config(l *log, options ...option) corrosion.Config {
	m.t.Helper()
	agent, err := corrosion.NewAgent(corrosion.AgentConfig{URL: m.agent.URL(), Timeout: time.Minute})
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(agent.Close)
	cfg := corrosion.Config{
		Agent: agent, Node: corrosion.NewNode(m.client, m.admin, time.Minute), UndoFile: m.undo,
		Every: time.Hour, Grace: time.Millisecond, Report: func(e corrosion.Event) { l.add(e.String()) },
	}
	for _, apply := range options {
		if err := apply(&cfg); err != nil {
			m.t.Fatal(err)
		}
	}
	return cfg
}

// log holds what a follower has reported. Safe for concurrent use.
type log struct {
	mu    sync.Mutex
	lines []string
}

func (l *log) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
}

func (l *log) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "\n")
}

// outcome is the report and the error of a call that has returned.
type outcome struct {
	t    *testing.T
	text string
	err  error
}

// ends wants an exit code, and words in the report or the error.
func (o outcome) ends(code int, want ...string) {
	o.t.Helper()
	text := fmt.Sprintf("%s\nerror: %v", o.text, o.err)
	for _, w := range want {
		if !strings.Contains(text, w) {
			o.t.Errorf("no %q in\n%s", w, text)
		}
	}
	if got := exit.Code(o.err); got != code {
		o.t.Fatalf("exit %d, want %d:\n%s", got, code, text)
	}
}

func (m move) once(options ...option) outcome { return m.call(corrosion.Once, options) }

// run runs a follower that must fail at its start.
func (m move) run(options ...option) outcome { return m.call(corrosion.Run, options) }

func (m move) call(fn func(context.Context, corrosion.Config) error, options []option) outcome {
	ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Minute)
	defer cancel()
	var l log
	err := fn(ctx, m.config(&l, options...))
	return outcome{m.t, l.text(), err}
}

// compare compares once. The report is the comparison as JSON, and a difference is an error.
func (m move) compare(options ...option) outcome {
	if m.node != nil {
		m.node.WaitReady()
	}
	c, err := corrosion.Compare(m.t.Context(), m.config(new(log), options...),
		corrosion.Rounds{Limit: 100, Done: func(corrosion.Comparison) error { return nil }})
	if err == nil && !c.Equal {
		err = errors.New("the two sides differ")
	}
	text, jsonErr := json.Marshal(c)
	return outcome{m.t, string(text), cmp.Or(err, jsonErr)}
}

// stepper returns a follower of the table hosts that the test drives.
func (m move) stepper(hook corrosion.Hook, options ...option) corrosion.Stepper {
	m.t.Helper()
	s, err := corrosion.NewStepper(m.t.Context(), m.config(new(log), append(options, tables("hosts"))...), hook)
	if err != nil {
		m.t.Fatal(err)
	}
	return s
}

// announce lets a follower handle an event of the stream about a host.
func (m move) announce(id string, options ...option) {
	m.t.Helper()
	if err := m.stepper(func(string) error { return nil }, options...).Changed(m.t.Context(), id); err != nil {
		m.t.Fatal(err)
	}
}

// follower runs until it is stopped.
type follower struct {
	log
	t    *testing.T
	stop func() // wants it to end without an error
}

func (m move) follow(options ...option) *follower {
	f := &follower{t: m.t}
	cfg := m.config(&f.log, options...)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- corrosion.Run(ctx, cfg) }()
	f.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil || m.t.Failed() {
			m.t.Errorf("the follower ended with %v:\n%s", err, f.text())
		}
	})
	m.t.Cleanup(f.stop)
	return f
}

// says waits until the follower has reported each of the words.
func (f *follower) says(want ...string) *follower {
	f.t.Helper()
	for _, w := range want {
		fleettest.Eventually(f.t, "the follower says "+w, func() bool { return strings.Contains(f.text(), w) })
	}
	return f
}

// addHosts inserts the hosts h1 to hN into Corrosion.
func (m move) addHosts(n int) {
	m.agent.Exec(fmt.Sprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) INSERT INTO hosts (id, region) SELECT 'h' || i, 'iad' FROM n", n))
}

// nodeHas waits until a query for one value has that result on the node.
func (m move) nodeHas(sql, want string) {
	m.t.Helper()
	fleettest.Eventually(m.t, sql+" on the node is "+want, func() bool {
		rows, err := m.node.Query(sql)
		return err == nil && len(rows) > 0 && sqlvalue.Text(rows[0][0]) == want
	})
}

// agentHas is nodeHas for the agent.
func (m move) agentHas(sql, want string) {
	m.t.Helper()
	fleettest.Eventually(m.t, sql+" in Corrosion is "+want, func() bool { return m.agent.Rows("SELECT '' || (" + sql + ")")[0][0].Data == want })
}

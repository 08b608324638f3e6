package cli_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cli"
	"github.com/firebreak-dev/firebreak/internal/lab/corrosiontest"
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

// move is an agent and a node.
type move struct {
	t     *testing.T
	agent *corrosiontest.Agent
	node  *realNode
}

func startMove(t *testing.T, schema string) move {
	t.Helper()
	return move{t, corrosiontest.Start(t, corrosiontest.Config{Schema: schema}), startNode(t)}
}

func (m move) arguments(direction string, more ...string) []string {
	return append([]string{"follow", "corrosion", direction, m.agent.URL(), "--socket", m.node.socket, "--timeout", "1m"}, more...)
}

// run runs follow to its end, and wants an exit code and words in its output.
func (m move) run(code int, direction string, flags []string, want ...string) outcome {
	m.t.Helper()
	got := run(m.t, "", m.arguments(direction, flags...)...)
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

// addHosts inserts the hosts h1 to hN into Corrosion.
func (m move) addHosts(n int) {
	m.agent.Exec(fmt.Sprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) INSERT INTO hosts (id, region) SELECT 'h' || i, 'iad' FROM n", n))
}

// nodeHas waits until a query for one text has that result on the node.
func (m move) nodeHas(sql, want string) {
	m.t.Helper()
	eventually(m.t, sql+" on the node is "+want, func() bool {
		return strings.Contains(m.node.run("", "sql", "SELECT '<' || ("+sql+") || '>'").out, "<"+want+">")
	})
}

// agentHas is nodeHas for the agent.
func (m move) agentHas(sql, want string) {
	m.t.Helper()
	eventually(m.t, sql+" in Corrosion is "+want, func() bool { return m.agent.Rows("SELECT '' || (" + sql + ")")[0][0].Data == want })
}

const (
	hostList  = "SELECT coalesce(group_concat(id || ':' || region, ' ' ORDER BY id), '') FROM hosts"
	hostCount = "SELECT count(*) FROM hosts"
)

// running is a command that runs until it is stopped.
type running struct {
	t    *testing.T
	stop func() // interrupts it, and wants exit code 0

	mu  sync.Mutex
	out bytes.Buffer
}

// follow starts a follower. Without --every it never sweeps by itself, so what arrives
// has come by the stream.
func (m move) follow(direction string, flags ...string) *running {
	ctx, cancel := context.WithCancel(context.Background())
	f, code := &running{t: m.t}, make(chan int, 1)
	args := m.arguments(direction, append([]string{"--every", "1h"}, flags...)...)
	go func() {
		code <- cli.Main(ctx, cli.Config{Args: args, In: strings.NewReader(""), Out: f, Err: f, Version: "test"})
	}()
	f.stop = sync.OnceFunc(func() {
		cancel()
		if got := <-code; got != 0 || m.t.Failed() {
			m.t.Errorf("%q: exit %d\n%s", args, got, f.text())
		}
	})
	m.t.Cleanup(f.stop)
	return f
}

func (f *running) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.out.Write(p)
}

func (f *running) text() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.out.String()
}

// says waits until the follower has printed each of the words.
func (f *running) says(want ...string) *running {
	f.t.Helper()
	for _, w := range want {
		eventually(f.t, "the follower says "+w, func() bool { return strings.Contains(f.text(), w) })
	}
	return f
}

// compare runs --compare, and calls between where it would wait.
func (m move) compare(between func(), flags ...string) outcome {
	var out, errs bytes.Buffer
	code := cli.Main(m.t.Context(), cli.Config{
		Args: m.arguments("--from", append(flags, "--compare")...), Out: &out, Err: &errs,
		Pause: func(context.Context, time.Duration) error { between(); return nil },
	})
	return outcome{code, out.String(), errs.String()}
}

//go:build integration

package pgclients

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// psql returns a psql that prints bare rows, and errors with their SQLSTATE. It goes on after errors.
func psql(t *testing.T, url string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), need.Program(t, "psql"), append([]string{url, "--no-psqlrc", "--no-password", "-At", "-v", "VERBOSITY=verbose"}, args...)...)
	cmd.Env = append(environment(), "LC_ALL=C.UTF-8")
	return cmd
}

// session is what a person types into psql.
type session struct {
	name, url, input string
	want             string // regular expression for the output, in which . also matches the end of a line
}

func (s session) check(t *testing.T) {
	t.Run(s.name, func(t *testing.T) {
		got := writeLimit.retry(t, func() string {
			cmd := psql(t, s.url)
			cmd.Stdin = strings.NewReader(s.input)
			out, _ := cmd.CombinedOutput() // the output has the errors
			return string(out)
		})
		matches(t, "(?s)"+s.want, got)
	})
}

func matches(t *testing.T, want, got string) {
	t.Helper()
	if !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("printed:\n%s\nwant a match of %s", got, want)
	}
}

func (w *world) psqlWhileAlive(t *testing.T) {
	const cats, threeCats = "SELECT name FROM pets WHERE legs = 4;", `ams\|cat\niad\|cat\nsyd\|cat\n$`
	const write = "REPLACE INTO things (owner, id) VALUES ('psql', 'a');"
	node, router := plain(w.node), plain(w.router)
	onlyIAD := router + "&" + optionsParameter(" -c firebreak.regions=iad")
	for name, url := range map[string]string{"node": node, "router": router} {
		session{name + " lists tables", url, `\dt`, `public\|fleet_machines\|table.*public\|things\|table`}.check(t)
		session{name + " describes a table", url, `\d things`, `^owner\|text\|\|not null\|\nid\|text.*\nn\|bigint.*\ndata\|bytea.*\nnote\|text\|\|\|\n$`}.check(t)
		session{name + " describes a view", url, `\dv \d fleet_current`, `^public\|fleet_current\|view.*\napp\|text`}.check(t)
		session{name + " refuses COPY to a file and goes on", url, "COPY pets TO 'file';\nLISTEN news;\nSELECT 'on';", `^ERROR:  0A000: [^\n]*COPY.*ERROR:  0A000: [^\n]*LISTEN.*\non\n$`}.check(t)
		t.Run(name+" answers what tools say first", func(t *testing.T) {
			if r := exectest.Run(t, psql(t, url, "-v", "ON_ERROR_STOP=1", "-f", "testdata/session.sql")); r.Code != 0 || r.Err != "" {
				t.Error(r)
			}
		})
	}
	for _, s := range []session{
		{"transaction", node, "BEGIN;" + write + "COMMIT; SELECT id FROM things WHERE owner = 'psql';", `^BEGIN\nINSERT 0 1\nCOMMIT\na\n$`},
		{"reduce", router, "BEGIN; SET LOCAL firebreak.reduce = 'SELECT count(*), min(region) FROM rows';" + cats, `^BEGIN\nSET\n3\|ams\n$`},
		{"regions as an option", onlyIAD, cats, `^iad\|cat\n$`},
		{"another database", strings.Replace(router, "/regions", "/postgres", 1), cats, `FATAL.*"postgres" does not exist.*"merged".*"regions"`},
		{"a router does not write", router, write, "^ERROR:  25006"},
		{"a read-only port reads", plain(devfleet.Node{Postgres: w.readOnly}), write + cats, "^ERROR:  25006.*\ncat\n$"},
		{"token", w.withToken(w.tlsRouter), cats, "^" + threeCats},
		{"token with channel binding", w.withToken(w.tlsRouter) + "&channel_binding=require", cats, "^" + threeCats},
		{"token without channel binding", w.withToken(w.tlsRouter) + "&channel_binding=disable", cats, "^" + threeCats},
		{"certificate", w.withCertificate(w.tlsRouter, "tool"), cats, "^" + threeCats},
		{"the token writes", w.withToken(w.tlsNode), write, "^INSERT 0 1\n$"},
		{"an operator writes", w.withCertificate(w.tlsNode, "me"), write, "^INSERT 0 1\n$"},
		{"a client does not write", w.withCertificate(w.tlsNode, "tool"), write, "^ERROR:  (25006|42501)"},
		{"wrong token", w.withToken(w.tlsRouter) + "x", cats, "FATAL.*wrong password"},
		{"no TLS", plain(w.tlsRouter) + "&password=" + token, cats, "FATAL.*TLS"},
	} {
		s.check(t)
	}
	const canceled = `Cancel request sent\nERROR:  57014: [^\n]*canceled`
	t.Run("Ctrl-C at a node", func(t *testing.T) { matches(t, canceled, w.interrupt(t, node)) })
	t.Run("Ctrl-C at a router", func(t *testing.T) {
		matches(t, canceled, regionLimit.retry(t, func() string { return w.interrupt(t, onlyIAD) }))
	})
}

// regionLimit is the 5 s for which a region runs a router's SELECT, whatever statement_timeout says.
// Only the endless query comes near it: a starved node may not get its CPU time before that.
var regionLimit = fixedLimit{"the time of a SELECT in a region", regexp.MustCompile(`58000: [^\n]*over the limit of 5s`)}

// interrupt presses Ctrl-C while the node of iad runs an endless query, and returns what psql prints.
func (w *world) interrupt(t *testing.T, url string) string {
	var out strings.Builder
	cmd := psql(t, url, "-c", "WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up) SELECT count(*) FROM pets, up")
	cmd.Stdout, cmd.Stderr = &out, &out
	before := w.cpu(w.node)
	harness.Check(t, cmd.Start())
	harness.Await(t, "the query runs", func() error {
		if w.cpu(w.node)-before < 300*time.Millisecond {
			return errors.New("the node is idle")
		}
		return nil
	})
	_ = cmd.Process.Signal(os.Interrupt) // if psql has ended, its output says why
	_ = cmd.Wait()
	return out.String()
}

func (w *world) cpu(n devfleet.Node) time.Duration {
	used, _ := real.Usage(w.PID(n))
	return used
}

func (w *world) psqlWhileDead(t *testing.T) {
	const cats = "SELECT name FROM pets WHERE legs = 4;"
	router := plain(w.router)
	session{"error", router, cats + "SELECT 'on';", `^ERROR:  58000: [^\n]*syd[^|]*\non\n$`}.check(t)
	session{"warning", router, "BEGIN; SET LOCAL firebreak.partial = on;" + cats, `^BEGIN\nSET\nWARNING:  01000: [^\n]*syd.*\nams\|cat\niad\|cat\n$`}.check(t)
	session{"other regions", router, "BEGIN; SET LOCAL firebreak.regions = 'iad,ams';" + cats, `^BEGIN\nSET\nams\|cat\niad\|cat\n$`}.check(t)
}

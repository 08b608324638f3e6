//go:build integration

package pgclients

import (
	"encoding/json"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// The command line and HTTP refuse misleading SQL, as the port does.
func (w *world) refusalsWhileDead(t *testing.T) {
	const recent = "SELECT count(*) FROM fleet_health WHERE since > "
	router := []string{"--router", w.router.GRPC, "--ca", w.file("ca.pem"), "--cert", w.file("tool.pem"), "--key", w.file("tool.key")}
	node := []string{"--socket", w.Socket(w.node)}
	run := func(target []string, args ...string) exectest.Result {
		return exectest.Run(t, exec.CommandContext(t.Context(), w.binary, append(append(args, "--timeout=1m"), target...)...))
	}
	for sql, want := range map[string]string{
		recent + "datetime('now', '-1 day')":         "* 1000 for milliseconds",
		recent + "unixepoch('2026-01-31') * 1000":    "",
		`SELECT "regoin" FROM pets WHERE legs = 4`:   "is a name",
		`SELECT "name" FROM "pets" WHERE name > 'a'`: "",
	} {
		for name, got := range map[string]string{
			"query":            run(router, "query", sql).Err,
			"query --merged":   run(router, "query", sql, "--merged").Err,
			"query at a node":  run(node, "query", sql).Err,
			"sql":              run(node, "sql", sql).Err,
			"sql --merged":     run(router, "sql", strings.Replace(sql, "WHERE", "WHERE region = 'iad' AND", 1), "--merged").Err,
			"HTTP":             post(t, w.router.HTTP, "", sql),
			"HTTP with merged": post(t, w.router.HTTP, "?merged=true", sql),
			"HTTP at a node":   post(t, w.node.HTTP, "", sql),
		} {
			if !strings.Contains(got, want) || want == "" && (strings.Contains(got, "doubtful") || strings.Contains(got, "no such")) {
				t.Errorf("%s, %s: want the error %q in\n%s", name, sql, want, got)
			}
		}
	}
	if r := run(node, "query", recent+"datetime('now', '-1 day')"); r.Code == 0 {
		t.Errorf("a refusal is no failure: %v", r)
	}
	for _, command := range []string{"exec", "sql"} {
		if r := run(node, command, "DELETE FROM things WHERE n > date('now') AND owner = 'nobody'"); r.Code == 0 || !strings.Contains(r.Err, "n is a number") {
			t.Errorf("%s: %v", command, r)
		}
	}
}

// post returns the answer to a query over HTTP, after checking that each line is JSON.
func post(t *testing.T, address, parameters, sql string) string {
	request, err := json.Marshal(map[string]string{"sql": sql})
	harness.Check(t, err)
	resp, err := http.Post("http://"+address+"/api/v1/query"+parameters, "application/json", strings.NewReader(string(request)))
	harness.Check(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	harness.Check(t, err)
	for line := range strings.Lines(string(body)) {
		if !json.Valid([]byte(line)) {
			t.Errorf("no JSON: %s", line)
		}
	}
	return string(body)
}

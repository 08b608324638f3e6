//go:build integration

package upgrade

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// stream is an answer of HTTP that does not end.
type stream struct {
	t     *testing.T
	resp  *http.Response
	lines *bufio.Scanner
}

func open(t *testing.T, method, url, body string, header ...string) *stream {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Close = true
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", url, resp.Status)
	}
	return &stream{t, resp, bufio.NewScanner(resp.Body)}
}

// upTo returns the lines up to the first that contains a text.
func (s *stream) upTo(text string) (lines []string) {
	s.t.Helper()
	for s.lines.Scan() {
		if lines = append(lines, s.lines.Text()); strings.Contains(s.lines.Text(), text) {
			return lines
		}
	}
	s.t.Fatalf("the stream ended without %q: %v, after %q", text, s.lines.Err(), lines)
	return nil
}

// A row arrives while the node restarts.
func TestASubscriptionGoesOnAfterItsNodeIsUpgraded(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.run("", this, "schema", "apply", write(t, "notes.sql", "CREATE TABLE notes (k TEXT NOT NULL PRIMARY KEY);"), "--socket", m.Socket(m.w1))
	url := "http://" + m.w1.HTTP + "/v1/subscriptions"
	s := open(t, "POST", url, `"SELECT k FROM notes"`)
	s.upTo(`"change_id":0`)
	m.selects("", this, m.w2, "SELECT * FROM notes")
	m.run("", this, "exec", "INSERT INTO notes VALUES ('first')", "--socket", m.Socket(m.w2))
	s.upTo(`["first"],1]`)
	id := s.resp.Header.Get("corro-query-id")
	m.check(m.Stop(t.Context(), m.w1))
	m.run("", this, "exec", "INSERT INTO notes VALUES ('second')", "--socket", m.Socket(m.w2))
	m.restart(this, m.w1)
	got := open(t, "GET", fmt.Sprintf("%s/%s?from=1", url, id), "").upTo("second")
	if want := `{"change":["insert",2,["second"],2]}`; len(got) != 1 || got[0] != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

// The node continues from the saved rows, so a subscriber gets what has changed and nothing else.
func TestSubscriptionsOnTheViewGoOnAfterTheirNodeIsUpgraded(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	publish := func(id string) {
		m.run("", this, "machine", "publish", id, "--app", "web", "--address", "10.0.0.7", "--socket", m.Socket(m.w2))
	}
	publish("m-1")
	publish("m-2")
	m.selects("m-2", this, m.w1, "SELECT id FROM fleet_current")
	url := "http://" + m.w1.HTTP + "/v1/subscriptions"
	ids := map[string]string{}
	var first []*stream
	for _, sql := range []string{
		"SELECT app FROM fleet_current WHERE app = 'web'", // its rows are equal
		"SELECT c.app FROM fleet_current c LEFT JOIN fleet_health h USING (worker, id) WHERE c.app = 'web'",
		"SELECT c.app FROM fleet_machines c LEFT JOIN fleet_health h USING (worker, id) WHERE c.app = 'web'",
	} {
		s := open(t, "POST", url, `"`+sql+`"`)
		s.upTo(`"change_id":0`)
		ids[sql] = s.resp.Header.Get("Corro-Query-Id")
		first = append(first, s)
	}
	publish("m-3")
	for _, s := range first {
		s.upTo(`["web"],1]`)
	}
	m.check(m.Stop(t.Context(), m.w1))
	publish("m-4")
	m.restart(this, m.w1)
	streams := map[string]*stream{}
	for sql, id := range ids {
		streams[sql] = open(t, "GET", fmt.Sprintf("%s/%s?from=1", url, id), "")
	}
	expect := func(change string) {
		t.Helper()
		for sql, s := range streams {
			if got := s.upTo(`{"change"`); len(got) != 1 || got[0] != change {
				t.Fatalf("%s: got %q, want %s", sql, got, change)
			}
		}
	}
	expect(`{"change":["insert",4,["web"],2]}`)
	publish("m-5")
	expect(`{"change":["insert",5,["web"],3]}`)
}

func TestAWatchGoesOnAfterItsNodeIsUpgraded(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	publish := func(id string) {
		m.run("", this, "machine", "publish", id, "--app", "web", "--address", "10.0.0.7", "--socket", m.Socket(m.w2))
	}
	// watch follows the app from an event on, up to a new machine, and returns that event's id.
	watch := func(from, machine string) (id string) {
		s := open(t, "GET", "http://"+m.w1.HTTP+"/api/v1/watch?app=web", "", "Accept", "text/event-stream", "Last-Event-ID", from)
		if from == "" {
			s.upTo("synced")
		}
		publish(machine)
		lines := s.upTo(machine)
		for _, line := range lines {
			if value, ok := strings.CutPrefix(line, "id: "); ok {
				id = value
			}
		}
		if from != "" && strings.Contains(strings.Join(lines, "\n"), `"m-0"`) {
			t.Errorf("the watch began anew: %q", lines)
		}
		return id
	}
	from := watch("", "m-0")
	m.restart(this, m.w1)
	watch(from, "m-1")
}

func TestASchemaChangeOfEitherReleaseReachesTheOther(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.restart(this, m.w1)
	m.check(m.WaitReady(t.Context(), m.w2)) // it sees the new process too
	for _, step := range []struct {
		from, to devfleet.Node
		table    string
	}{{m.w1, m.w2, "a"}, {m.w2, m.w1, "b"}} {
		for _, columns := range []string{"", ", note TEXT NOT NULL DEFAULT 'added'"} {
			file := write(t, "schema.sql", "CREATE TABLE "+step.table+" (k TEXT NOT NULL PRIMARY KEY"+columns+");")
			m.run("", this, "schema", "apply", file, "--socket", m.Socket(step.from))
			m.run("", this, "exec", "INSERT OR IGNORE INTO "+step.table+" (k) VALUES ('one')", "--socket", m.Socket(step.from))
		}
		m.selects("one added", this, step.to, "SELECT k || ' ' || note FROM "+step.table)
	}
}

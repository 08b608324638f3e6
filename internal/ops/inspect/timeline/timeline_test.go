package timeline

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/web"
)

// historyRouter is a router that has only a history. Its other methods panic.
type historyRouter struct {
	web.Router
	log *history.Log
}

func (r historyRouter) History() *history.Log { return r.log }

// handlerAPI reads the JSON API without a socket.
type handlerAPI struct{ http.Handler }

func (h handlerAPI) Get(ctx context.Context, path string, v any) error {
	reply := httptest.NewRecorder()
	h.ServeHTTP(reply, httptest.NewRequestWithContext(ctx, http.MethodGet, "/api/v1/"+path, nil))
	return json.Unmarshal(reply.Body.Bytes(), v)
}

// listEvents returns what a query emits of a history.
func listEvents(t *testing.T, q Query, log *history.Log) (stdout, stderr string) {
	t.Helper()
	api, _ := web.New(web.Config{Router: historyRouter{log: log}})
	var out, notes strings.Builder
	c, err := client.New(client.Config{Dev: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	q.Brief = true
	q.Emit = func(c history.Change) error { _, err := fmt.Fprintln(&out, c); return err }
	q.Note = func(format string, args ...any) { fmt.Fprintf(&notes, format, args...) }
	if _, err := newReader(c, q).list(t.Context(), handlerAPI{api}); err != nil {
		t.Fatal(err)
	}
	return out.String(), notes.String()
}

func TestSinceReadsEveryPage(t *testing.T) {
	log := history.New(history.Config{})
	for range 10_500 {
		log.Add(history.Change{What: "app", Region: "iad", Name: "web", Text: "left"})
	}
	out, _ := listEvents(t, Query{Since: time.Hour}, log)
	if n := strings.Count(out, "app web left iad"); n != 10_500 {
		t.Errorf("--since prints %d changes, want all", n)
	}
	out, notes := listEvents(t, Query{}, log)
	if n := strings.Count(out, "\n"); n != 1000 || !strings.Contains(notes, "last 1000 changes") {
		t.Errorf("without --since it prints %d changes, and says %q", n, notes)
	}
}

func TestBriefEmitsOneLineForANodeAndItsAlarm(t *testing.T) {
	log := history.New(history.Config{})
	log.Add(history.Change{What: "node", Region: "iad", Name: "w2", Text: "is dead"})
	log.Add(history.Change{What: "node", Region: "iad", Name: "w3", Text: "is dead"})
	log.Add(history.Change{What: "alarm", Kind: alarm.NodeSilent, Name: "ams/w1", Where: []string{"ams/w1", "iad/w2"}, Title: "Nodes are down"})
	out, _ := listEvents(t, Query{Region: "iad"}, log)
	if strings.Contains(out, "iad/w2 is dead") || !strings.Contains(out, "iad/w3 is dead") || !strings.Contains(out, "Nodes are down") {
		t.Errorf("it prints\n%s", out)
	}
}

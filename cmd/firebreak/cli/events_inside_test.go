package cli

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/router/history"
	"github.com/firebreak-dev/firebreak/router/web"
)

// historyRouter is a router that has only a history. Its other methods panic.
type historyRouter struct {
	web.Router
	log *history.Log
}

func (r historyRouter) History() *history.Log { return r.log }

// listEvents returns what w prints of a history.
func listEvents(t *testing.T, w events, log *history.Log) (stdout, stderr string) {
	t.Helper()
	api, _ := web.New(web.Config{Router: historyRouter{log: log}})
	srv := httptest.NewTLSServer(api)
	defer srv.Close()
	var out, notes strings.Builder
	w.env = &env{format: formatTable, out: &out, err: &notes, timeout: time.Minute}
	if _, err := w.list(t.Context(), routerView{client: srv.Client(), at: endpoint{address: srv.Listener.Addr().String()}}); err != nil {
		t.Fatal(err)
	}
	return out.String(), notes.String()
}

func TestEventsSinceReadsEveryPage(t *testing.T) {
	log := history.New(history.Config{})
	for range 10_500 {
		log.Add(history.Change{What: "app", Region: "iad", Name: "web", Text: "left"})
	}
	out, _ := listEvents(t, events{since: time.Hour, from: time.Now().Add(-time.Hour).UnixMilli()}, log)
	if n := strings.Count(out, "app web left iad"); n != 10_500 {
		t.Errorf("--since prints %d changes, want all", n)
	}
	out, notes := listEvents(t, events{}, log)
	if n := strings.Count(out, "\n"); n != 1000 || !strings.Contains(notes, "last 1000 changes") {
		t.Errorf("without --since it prints %d changes, and says %q", n, notes)
	}
}

func TestEventsPrintsOneLineForANodeAndItsTrouble(t *testing.T) {
	log := history.New(history.Config{})
	log.Add(history.Change{What: "node", Region: "iad", Name: "w2", Text: "is dead"})
	log.Add(history.Change{What: "node", Region: "iad", Name: "w3", Text: "is dead"})
	log.Add(history.Change{What: "alarm", Kind: trouble.NodeSilent, Name: "ams/w1", Where: []string{"ams/w1", "iad/w2"}, Title: "Nodes are down"})
	out, _ := listEvents(t, events{region: "iad"}, log)
	if strings.Contains(out, "iad/w2 is dead") || !strings.Contains(out, "iad/w3 is dead") || !strings.Contains(out, "Nodes are down") {
		t.Errorf("it prints\n%s", out)
	}
}

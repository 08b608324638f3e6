package audit

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// serve returns a node that gives one answer to everything.
func serve(t *testing.T, status int, body string) devfleet.Node {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	return devfleet.Node{Role: devfleet.Region, Region: "iad", Name: "w1", HTTP: strings.TrimPrefix(server.URL, "http://")}
}

func TestOnlyAcknowledgedWritesAreMissed(t *testing.T) {
	b := New(devfleet.NewTruth())
	if b.Write(t.Context(), serve(t, 200, `{}`)) != nil || b.Write(t.Context(), serve(t, 500, `{}`)) == nil {
		t.Fatal("want one write that succeeds and one that fails")
	}
	v, err := b.AtNode(t.Context(), serve(t, 200, `{"columns":[]} {"row":[1,["audit_owned","w1",0]]} {"eoq":{}}`))
	if err != nil || v.Live != 2 || v.Missing != 1 {
		t.Errorf("at a node: %+v, %v", v, err)
	}
	a, err := b.AtRouter(t.Context(), serve(t, 200, `{"region":"iad","row":["audit_owned","w1",0]} {"end":{"complete":true,"coverage":{"iad":{"state":"live"}}}}`), []fleet.Region{"iad"})
	if part := a.Regions["iad"]; err != nil || !a.Complete || part.State != "live" || part.Missing != 1 {
		t.Errorf("at a router: %+v, %v", a, err)
	}
}

func TestAnAnswerWithoutItsEndFails(t *testing.T) {
	b := New(devfleet.NewTruth())
	n := serve(t, 200, `{"columns":[]} {"error":"interrupted"}`)
	if _, err := b.AtNode(t.Context(), n); err == nil {
		t.Error("a node's answer was accepted")
	}
	if _, err := b.AtRouter(t.Context(), n, nil); err == nil {
		t.Error("a router's answer was accepted")
	}
}

package audit

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
)

func TestJudgeFindsWhatAnAnswerLacksAndHowOldThatIs(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(1000+s), 0) }
	b := &Book{numbers: map[lab.Place][]*history{
		{Region: "iad", Worker: "w1"}: {
			{inserted: at(1)},
			{inserted: at(2), doomed: true, deleted: at(6)},
			{inserted: at(3), doomed: true}, // the delete has no acknowledgement
			{},                              // the insert has none
			{inserted: at(11)},              // after the question
		},
		{Region: "ams", Worker: "w1"}: {{inserted: at(0)}},
	}}
	shown := func(numbers ...int) Rows {
		rows := Rows{}
		for _, n := range numbers {
			rows[Row{tables[0], "w1", n}], rows[Row{tables[1], "w1", n}] = true, true
		}
		return rows
	}
	for name, c := range map[string]struct {
		shown Rows
		want  Verdict
	}{
		"only what is sure": {shown(0), Verdict{Live: 2, Deleted: 2}},
		"all that may be":   {shown(0, 2, 3, 4), Verdict{Live: 2, Deleted: 2}},
		"a lost row":        {Rows{{tables[0], "w1", 0}: true}, Verdict{Live: 2, Deleted: 2, Missing: 1, Age: 9 * time.Second}},
		"a deleted row":     {shown(0, 1), Verdict{Live: 2, Deleted: 2, Returned: 2, Age: 4 * time.Second}},
	} {
		if diff := cmp.Diff(c.want, b.Judge("iad", c.shown, at(10))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// serve returns a node that gives one answer to everything.
func serve(t *testing.T, status int, body string) lab.Node {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	return lab.Node{Role: lab.Region, Region: "iad", Name: "w1", HTTP: strings.TrimPrefix(server.URL, "http://")}
}

func TestOnlyAcknowledgedWritesAreMissed(t *testing.T) {
	var b Book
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
	var b Book
	n := serve(t, 200, `{"columns":[]} {"error":"interrupted"}`)
	if _, err := b.AtNode(t.Context(), n); err == nil {
		t.Error("a node's answer was accepted")
	}
	if _, err := b.AtRouter(t.Context(), n, nil); err == nil {
		t.Error("a router's answer was accepted")
	}
}

package corrosion

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// observed has the kinds of lines that the real agent was seen to send.
const observed = `{"columns":["id","port"]}
{"row":[1,["xé",-9223372036854775808,9007199254740993,2.0,1e300,null,[0,1,255],[]]]}
{"eoq":{"time":2.234e-6,"change_id":0}}
{"change":["insert",3,["m3",1],1]}
{"change":["delete",3,["m3",2],2]}
{"error":"interrupted"}
`

func values(of ...any) (out []record.Value) {
	for _, v := range of {
		out = append(out, record.Of(v))
	}
	return out
}

func TestDecoderReadsWhatTheAgentSends(t *testing.T) {
	d := newDecoder(strings.NewReader(observed))
	for _, want := range []line{
		{kind: otherLine},
		{kind: rowLine, row: 1, cells: values("xé", int64(math.MinInt64), int64(9007199254740993), 2.0, 1e300, nil, []byte{0, 1, 255}, []byte{})},
		{kind: endLine},
		{kind: upsertLine, row: 3, cells: values("m3", 1), change: 1},
		{kind: deletedLine, row: 3, cells: values("m3", 2), change: 2},
	} {
		got, err := d.next()
		if diff := cmp.Diff(want, got, cmp.AllowUnexported(line{})); diff != "" || err != nil {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
	}
	if _, err := d.next(); err == nil || err.Error() != "interrupted" {
		t.Errorf("an error line gives %v", err)
	}
}

func FuzzDecoder(f *testing.F) {
	for _, seed := range []string{observed, `{"row":null}`, `{"row":[1,[{}]]}`, `{"row":[1,[[256]]]}`, `{"change":["x",-1,[],1e9]}`, `{"row":[1,[1e999]]}`, "<html>"} {
		f.Add([]byte(seed + "\n"))
	}
	f.Add([]byte(`{"notify":["delete",["a",1]]}` + "\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for d := newDecoder(bytes.NewReader(data)); ; {
			l, err := d.next()
			if err != nil {
				return
			}
			again, err := decodeLine(fmt.Appendf(nil, `{"row":[1,%s]}`, jsonvalue.AppendRow(nil, l.cells)))
			if k := keyOf(l.cells); err != nil || keyOf(again.cells) != k || keyOf(k.values()) != k {
				t.Fatalf("cells %v come back as %v, %v", l.cells, again.cells, err)
			}
		}
	})
}

// answering returns an agent that answers every request with the same text.
func answering(t *testing.T, text string) *Agent {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }))
	t.Cleanup(server.Close)
	a, err := NewAgent(AgentConfig{URL: server.URL, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// A sweep would delete the rows that a shortened answer lacks.
func TestQueryThatIsCutAnywhereFails(t *testing.T) {
	const whole = "{\"columns\":[\"a\"]}\n{\"row\":[1,[12]]}\n{\"eoq\":{\"time\":0.1}}\n"
	for n := range len(whole) + 1 {
		if _, err := answering(t, whole[:n]).query(t.Context(), sqlOf("")); errors.Is(err, errStreamEnded) != (n < len(whole)) {
			t.Errorf("%q: %v", whole[:n], err)
		}
	}
}

func TestHoleInChangeIDsCausesASweep(t *testing.T) {
	for id, want := range map[int]bool{1: false, 2: true} {
		b := newBacklog()
		_ = answering(t, fmt.Sprintf("{\"change\":[\"insert\",1,[\"a\"],%d]}\n", id)).subscribe(t.Context(), "", 1, b)
		if got := b.takeSweep(); got != want || len(b.takeMarks()) != 1 {
			t.Errorf("first change %d: sweep %v", id, got)
		}
	}
}

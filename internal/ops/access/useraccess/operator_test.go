package useraccess

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

var routers = []string{"127.0.0.1:7601"} // never dialed

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newMachine(t testing.TB) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
}

func request(name string, ttl time.Duration) string {
	text, _, err := NewRequest(name, ttl)
	return must(text, err)
}

// answer signs on a machine that has only the CA.
func answer(ca *identity.Authority, request string) string {
	c := client.Exactly(client.Settings{Router: routers}, time.Second)
	return must(Sign(context.Background(), c, ca, must(ParseRequest(request)), routers)).Command
}

func TestAnAnswerReplacesOnlyTheContextOfTheSamePersonAndCA(t *testing.T) {
	newMachine(t)
	ca := must(identity.NewAuthority("acme", time.Now()))
	other := must(identity.NewAuthority("acme", time.Now()))
	asked := request("alice", time.Hour)
	first := answer(ca, asked)
	accept := func(a Acceptance, refusal string) {
		t.Helper()
		a.Routers = routers
		if _, err := Accept(t.Context(), a); (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("got %v, want %q", err, refusal)
		}
	}
	accept(Acceptance{Text: first}, "")
	accept(Acceptance{Text: first}, "")
	accept(Acceptance{Text: first[:300]}, "truncated")
	accept(Acceptance{Text: asked}, "this is a request")
	accept(Acceptance{Text: answer(other, asked), Context: "staging"}, "another answer")
	accept(Acceptance{Text: answer(ca, request("alice", time.Hour))}, "")
	accept(Acceptance{Text: answer(ca, request("bob", time.Hour))}, "another identity or CA")
	foreign := answer(other, request("alice", time.Hour))
	accept(Acceptance{Text: foreign}, "another identity or CA")
	accept(Acceptance{Text: foreign, Context: "staging"}, "")
	if current := must(client.ReadContexts()).Current; current != "acme" {
		t.Errorf("commands now use %s", current)
	}
	accept(Acceptance{Text: foreign, Replace: true}, "")
	newMachine(t)
	accept(Acceptance{Text: first}, "is not here")
}

func TestARequestSurvivesMailButNoChange(t *testing.T) {
	newMachine(t)
	text := request("alice", 10*OperatorTTL)
	mailed := "\ufeffPlease sign:\r\n  " + text[:70] + "\r\n  " + text[70:] + "\r\nthanks"
	if r := must(ParseRequest(mailed)); r.Name != "alice" || r.TTL != OperatorTTL {
		t.Errorf("got %+v", r)
	}
	renamed := bytes.Replace(token.Decode(text[len(requestPrefix):]), []byte("alice"), []byte("carol"), 1)
	for _, bad := range []string{"", text[:200], text + "\n" + text, requestPrefix + token.Encode(renamed)} {
		if _, err := ParseRequest(bad); exit.Code(err) != exit.Usage {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func FuzzRequestsAndAnswers(f *testing.F) {
	newMachine(f)
	asked := request("alice", time.Hour)
	for _, text := range []string{asked, answer(must(identity.NewAuthority("acme", time.Now())), asked)} {
		_, rest, _ := strings.Cut(text, "_")
		f.Add(token.Decode(rest))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := ParseRequest(requestPrefix + token.Encode(data)); err == nil && (r.TTL <= 0 || r.TTL > OperatorTTL) {
			t.Errorf("got %+v", r)
		}
		if id, _, err := parseAnswer(answerPrefix + token.Encode(data)); err == nil && id.Check() != nil {
			t.Errorf("got %v", id)
		}
	})
}

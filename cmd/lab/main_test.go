package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

func call(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	var o, e bytes.Buffer
	code = run(args, &o, &e)
	return code, o.String(), e.String()
}

func TestBadInputIsAClearError(t *testing.T) {
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"bench", "-only", "apply,B99"}, exit.Usage, `unknown bench "B99": want one of path`},
		{[]string{"soak", "-for", "0s"}, exit.Usage, "want -for above zero"},
		{nil, exit.Usage, "usage: lab COMMAND"},
		{[]string{"prove", "nothing"}, exit.Usage, "want one of canaries"},
		{[]string{"prove", "lost", "-rounds", "0"}, exit.Usage, "above zero"},
		{[]string{"sim", "-nothing"}, exit.Usage, "not defined: -nothing"},
		{[]string{"sim", "-script", "/nonexistent"}, exit.Usage, "/nonexistent"},
		{[]string{"claims", "-page", "/nonexistent"}, exit.Failed, "from the repository's root"},
		{[]string{"bench", "-o", "yaml"}, exit.Usage, "table or json"},
		{[]string{"bench", "-program", "/nonexistent"}, exit.Failed, "name a build of Firebreak"},
		{[]string{"bench", "apply"}, exit.Usage, "unexpected argument"},
		{[]string{"bench", "-only", "apply", "-memory", "/nonexistent"}, exit.Failed, "/nonexistent"},
	} {
		if code, _, errs := call(t, c.args...); code != c.code || !strings.Contains(errs, c.want) {
			t.Errorf("%v: exit %d, want %d: %q, want %q", c.args, code, c.code, errs, c.want)
		}
	}
}

package cli_test

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEveryGroupRefusesACommandItDoesNotHave(t *testing.T) {
	var groups func(c *cobra.Command)
	groups = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			if !sub.HasSubCommands() {
				continue
			}
			first := ""
			for _, one := range sub.Commands() {
				if !one.Hidden {
					first = one.Name()
					break
				}
			}
			root := tree()
			typed := first[:1] + first // "llist"
			root.SetArgs([]string{sub.Name(), typed})
			if err := root.Execute(); err == nil {
				t.Errorf("firebreak %s %s: no error", sub.Name(), typed)
			}
			groups(sub)
		}
	}
	groups(tree())
	for typed, want := range map[string]string{
		"worker evcit w3": "firebreak worker evict", "node verfy": "firebreak node verify",
		"withheld relase X --node iad/w1": "firebreak withheld release", "app lsit": "firebreak app list", "completion bahs": "firebreak completion bash",
	} {
		if got := run(t, "", words(typed)...); got.code != 2 || !strings.Contains(got.err, "did you mean '"+want+"'?") {
			t.Errorf("%s: %v", typed, got)
		}
	}
	if got := run(t, "", "help", "worker", "evcit"); got.code != 2 {
		t.Errorf("help on nothing: %v", got)
	}
	if got := run(t, "", "help", "worker", "evict"); got.code != 0 || !strings.Contains(got.out, "--allow-shrink") {
		t.Errorf("help: %v", got)
	}
	if got := run(t, "", "worker"); got.code != 0 || !strings.Contains(got.out, "evict") {
		t.Errorf("a group alone prints its help: %v", got)
	}
}

func TestArgumentErrorsNameTheArgument(t *testing.T) {
	for line, want := range map[string]string{
		"where": "APP is missing: firebreak where APP", "where a b": `unexpected argument "b"`, "worker evict": "WORKER is missing",
		"wait": "POINT is missing", "schema plan": "DIR is missing", "status now": `unexpected argument "now"`, "context use": "CONTEXT is missing",
		"machine get": "ID is missing", "tls issue --dir ca --role router --name r1 --host=": "--host",
	} {
		if got := run(t, "", words(line)...); got.code != 2 || !strings.Contains(got.err, want) {
			t.Errorf("%s: %v", line, got)
		}
	}
}

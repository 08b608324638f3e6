package schema

import (
	"os"
	"strings"
	"testing"
)

func TestEveryRuleIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range append(FileRules[:], ChangeRules[:]...) {
		if !strings.Contains(string(page), "`"+string(r)+"`") {
			t.Errorf("docs/reference/limits.md does not name the rule `%s`", r)
		}
	}
}

func TestRefusalSaysWhereWhyAndWhatToDo(t *testing.T) {
	for want, r := range map[string]Refusal{
		"line 3: table t: no good: do better (rule no-key)": {Rule: RuleNoKey, Line: 3, Table: "t", Why: "no good", Remedy: "do better"},
		"no good (rule syntax)":                             {Rule: RuleSyntax, Why: "no good"},
	} {
		if got := r.Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

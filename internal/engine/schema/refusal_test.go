package schema

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestEveryRuleIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"refusal.go", "changerule.go"} {
		source, err := os.ReadFile(file)
		rules := regexp.MustCompile(`Rule = "(.*?)"`).FindAllStringSubmatch(string(source), -1)
		if len(rules) == 0 {
			t.Fatalf("no rule in %s: %v", file, err)
		}
		for _, r := range rules {
			if !strings.Contains(string(page), "`"+r[1]+"`") {
				t.Errorf("docs/reference/limits.md does not name the rule `%s`", r[1])
			}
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

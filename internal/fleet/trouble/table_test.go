package trouble_test

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

func TestEveryRowIsComplete(t *testing.T) {
	causes := map[trouble.Cause]bool{}
	for _, r := range trouble.Table() {
		if causes[r.Cause] || r.Title == "" || len(r.Text) == 0 || r.Severity == "" || strings.Contains(r.Title, "{") {
			t.Errorf("%s stands twice, or lacks a part: %+v", r.Cause, r)
		}
		causes[r.Cause] = true
		if got := trouble.ParseAlarms([]string{"x"}, []string{string(r.Kind)}); got[0].Kind != r.Kind {
			t.Errorf("%s: kind %s is taken for %s", r.Cause, r.Kind, got[0].Kind)
		}
	}
}

func TestCommandsAreOnlyInStepsAndSkipNoGuard(t *testing.T) {
	for _, r := range trouble.Table() {
		texts, destroys := slices.Clone(r.Text), false
		for _, s := range r.Steps {
			texts = append(texts, s.Text)
			if slices.ContainsFunc(s.Command, func(w string) bool { return slices.Contains([]string{"--force", "--allow-shrink", "--yes", "-y"}, w) }) {
				t.Errorf("%s: %q skips a guard", r.Cause, s.Command)
			}
			if destroys && !s.Destroys && len(s.Command) > 0 {
				t.Errorf("%s: %q comes after a step that destroys something", r.Cause, s.Command)
			}
			destroys = destroys || s.Destroys
		}
		if text := strings.Join(texts, " "); strings.Contains(text, "firebreak ") {
			t.Errorf("%s has a command in a sentence: %s", r.Cause, text)
		}
	}
}

func TestAnArgumentStaysOneWordAndIsNoFlag(t *testing.T) {
	for edge, want := range map[string]string{"e1": "firebreak edge forget e1", "a b; c": "firebreak edge forget 'a b; c'", "--all": "firebreak edge forget -- --all", "": ""} {
		got := ""
		for _, s := range trouble.New(trouble.EdgeGone, []string{"e"}, trouble.Args{"edge": edge}).Steps {
			got += s.Line()
		}
		if got != want {
			t.Errorf("edge %q: %q, want %q", edge, got, want)
		}
	}
}

func TestOnlyAnOptionalFlagIsLeftOut(t *testing.T) {
	for _, c := range []struct {
		cause trouble.Cause
		args  trouble.Args
		want  string
	}{
		{trouble.ReseedMissed, trouble.Args{"region": "iad", "address": "w1:7401"}, "firebreak region reseed iad --join w1:7401"},
		{trouble.ReseedMissed, trouble.Args{"region": "iad"}, ""}, // without --join it would reseed the whole region
		{trouble.EdgeGone, trouble.Args{"member": "edge/e1", "node": "g1:7501"}, "firebreak leave edge/e1 --node g1:7501"},
		{trouble.EdgeGone, trouble.Args{"member": "edge/e1"}, "firebreak leave edge/e1"},
	} {
		got := ""
		for _, s := range trouble.New(c.cause, []string{"p"}, c.args).Steps {
			got += s.Line()
		}
		if got != c.want {
			t.Errorf("%s with %v: %q, want %q", c.cause, c.args, got, c.want)
		}
	}
}

const (
	pagePath  = "../../../docs/reference/troubles.md"
	pageStart = "<!-- REWRITE=1 go test ./internal/fleet/trouble writes the rest. -->\n"
)

func TestTheReferencePageIsMadeFromTheTable(t *testing.T) {
	page, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(page), pageStart)
	want := head + pageStart + tableText()
	if os.Getenv("REWRITE") != "" {
		if err := os.WriteFile(pagePath, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Error("docs/reference/troubles.md is not what the table says: run REWRITE=1 go test ./internal/fleet/trouble")
	}
}

func tableText() string {
	rows := trouble.Table()
	slices.SortStableFunc(rows, func(a, b trouble.Row) int { return cmp.Compare(a.Kind, b.Kind) })
	out := "\n| kind | cause | severity, alert | text | remedy |\n|---|---|---|---|---|\n"
	for _, r := range rows {
		var steps []string
		for _, s := range r.Steps {
			if len(s.Command) > 0 {
				s.Text += ": `" + strings.Join(s.Command, " ") + "`."
			}
			steps = append(steps, s.Text)
		}
		alert := cmp.Or(r.Alert, "FirebreakNeedsAttention")
		out += fmt.Sprintf("| `%s` | `%s` | %s, [%s](../guides/alerts.md#%s) | **%s.** %s | %s |\n",
			r.Kind, r.Cause, r.Severity, strings.TrimPrefix(alert, "Firebreak"), strings.ToLower(alert), r.Title, strings.Join(r.Text, " "), strings.Join(steps, " "))
	}
	out = regexp.MustCompile(`(-\S+ \{[a-z_]+)\?\}`).ReplaceAllString(out, "[$1}]")
	return regexp.MustCompile(`\{[a-z_]+\}`).ReplaceAllStringFunc(out, func(name string) string { return strings.ToUpper(strings.Trim(name, "{}")) })
}

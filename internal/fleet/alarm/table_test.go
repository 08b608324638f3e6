package alarm_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

func TestEveryRowIsComplete(t *testing.T) {
	causes := map[alarm.Cause]bool{}
	for _, r := range alarm.WarningRows() {
		causes[r.Cause] = true // no alarm may have it too
	}
	for _, r := range alarm.Table() {
		if causes[r.Cause] || r.Title == "" || len(r.Text) == 0 || r.Severity == "" || strings.Contains(r.Title, "{") {
			t.Errorf("%s stands twice, or lacks a part: %+v", r.Cause, r)
		}
		causes[r.Cause] = true
		if got := alarm.ParseFindings([]string{"x"}, []string{string(r.Kind)}); got[0].Kind != r.Kind {
			t.Errorf("%s: kind %s is taken for %s", r.Cause, r.Kind, got[0].Kind)
		}
	}
}

func TestCommandsAreOnlyInStepsAndSkipNoGuard(t *testing.T) {
	for _, r := range slices.Concat(alarm.Table(), alarm.WarningRows()) {
		texts, destroys := slices.Clone(r.Text), false
		for _, s := range r.Steps {
			texts = append(texts, s.Text)
			guards := []string{"--force", "--yes", "-y"}
			if !s.Destroys || !strings.Contains(s.Text, "its machines are permanently gone") {
				guards = append(guards, "--allow-shrink")
			}
			if slices.ContainsFunc(s.Command, func(w string) bool { return slices.Contains(guards, w) }) {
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
	for edge, want := range map[string]string{"e1": "firebreak leave edge/e1 --no-revoke", "a b; c": "firebreak leave 'edge/a b; c' --no-revoke", "--all": "firebreak leave edge/--all --no-revoke", "": ""} {
		got := ""
		for _, s := range alarm.New(alarm.EdgeGone, []string{"e"}, alarm.Args{"edge": edge}).Steps {
			got += s.Line()
		}
		if got != want {
			t.Errorf("edge %q: %q, want %q", edge, got, want)
		}
	}
}

func TestOnlyAnOptionalFlagIsLeftOut(t *testing.T) {
	for _, c := range []struct {
		cause alarm.Cause
		args  alarm.Args
		want  string
	}{
		{alarm.ReseedMissed, alarm.Args{"region": "iad", "address": "w1:7401"}, "firebreak region reseed iad --join w1:7401"},
		{alarm.ReseedMissed, alarm.Args{"region": "iad"}, ""}, // without --join it would reseed the whole region
		{alarm.EdgeGone, alarm.Args{"member": "edge/e1", "node": "g1:7501"}, "firebreak leave edge/e1 --node g1:7501"},
		{alarm.EdgeGone, alarm.Args{"member": "edge/e1"}, "firebreak leave edge/e1"},
	} {
		got := ""
		for _, s := range alarm.New(c.cause, []string{"p"}, c.args).Steps {
			got += s.Line()
		}
		if got != c.want {
			t.Errorf("%s with %v: %q, want %q", c.cause, c.args, got, c.want)
		}
	}
}

const (
	pagePath  = "../../../docs/reference/alarms.md"
	pageStart = "<!-- REWRITE=1 go test ./internal/fleet/alarm writes the rest. -->\n"
)

func TestTheReferencePageIsMadeFromTheTable(t *testing.T) {
	page, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(page), pageStart)
	alarms := tableText(alarm.Table(), func(r alarm.Row) alarm.Level { return r.Severity.Word() })
	warnings := tableText(alarm.WarningRows(), func(alarm.Row) alarm.Level { return alarm.LevelWarning })
	want := head + pageStart + alarms + "\n## Kinds and causes of warnings\n" + warnings
	if os.Getenv("REWRITE") != "" {
		if err := os.WriteFile(pagePath, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Error("docs/reference/alarms.md is not what the table says: run REWRITE=1 go test ./internal/fleet/alarm")
	}
}

// tableText returns one row for each cause. It leaves out texts and steps, which firebreak status prints.
func tableText(table []alarm.Row, level func(alarm.Row) alarm.Level) string {
	var rows []string
	for _, r := range table {
		alert := ""
		if r.Alert != "" {
			alert = fmt.Sprintf(" [%s](../guides/alerts.md#%s)", strings.TrimPrefix(r.Alert, "Firebreak"), strings.ToLower(r.Alert))
		}
		rows = append(rows, fmt.Sprintf("| `%s` | `%s` | %s | %s |%s |\n", r.Kind, r.Cause, r.Title, level(r), alert))
	}
	slices.Sort(rows)
	return "\n| kind | cause | title | level | Prometheus alert |\n|---|---|---|---|---|\n" + strings.Join(rows, "")
}

package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
)

func TestEveryCommandIsInAGroup(t *testing.T) {
	for _, c := range tree().Commands() {
		if c.GroupID == "" && !c.Hidden {
			t.Errorf("%s is in no group: add it to commandGroups", c.CommandPath())
		}
	}
}

// listedIn returns the commands that the program lists for some arguments, and its whole output.
func listedIn(t *testing.T, args string) (names []string, text string) {
	t.Helper()
	var out strings.Builder
	root := tree()
	root.SetOut(&out)
	root.SetArgs(words(args))
	if err := root.Execute(); err != nil {
		t.Fatalf("%s: %v", args, err)
	}
	for _, m := range regexp.MustCompile(`(?m)^  ([a-z]+) +[A-Z][a-z]`).FindAllStringSubmatch(out.String(), -1) {
		names = append(names, m[1])
	}
	return names, out.String()
}

func TestHelpListsTheCommandsOfAFirstWeek(t *testing.T) {
	want := words("dev init token join status ui explain events query drain undrain leave revoke restore")
	for _, args := range []string{"", "--help", "help"} {
		names, text := listedIn(t, args)
		if !slices.Equal(names, want) || !strings.Contains(text, "'firebreak help --all'") || !strings.Contains(text, "Exit codes:") {
			t.Errorf("%q lists %q:\n%s", args, names, text)
		}
	}
}

func TestOtherCommandsKeepTheirHelpCompletionAndSuggestions(t *testing.T) {
	names, _ := listedIn(t, "help --all")
	_, completions := listedIn(t, "__complete wi")
	for _, c := range tree().Commands() {
		if !c.Hidden && !slices.Contains(names, c.Name()) {
			t.Errorf("help --all lacks %s", c.Name())
		}
	}
	if !strings.Contains(completions, "withheld") {
		t.Errorf("completions: %s", completions)
	}
	wantText(t, run(t, "", "canry"), 2, "canary")
	wantText(t, run(t, "", "help", "--all", "canary"), 0, "release")
}

func TestEveryCommandThatPrintsJSONDescribesItsKeys(t *testing.T) {
	commands(tree(), func(c *cobra.Command) {
		output := c.Flags().Lookup("output")
		if output == nil || !strings.Contains(output.Usage, "json") || strings.HasPrefix(c.CommandPath(), "firebreak dev") {
			return // the help of dev describes its reports in its own text
		}
		if len(jsonhelp.Keys(c)) == 0 {
			t.Errorf("%s prints JSON, but its help describes no keys", c.CommandPath())
		}
		for line := range strings.SplitSeq(jsonhelp.Text(c), "\n") {
			if utf8.RuneCountInString(line) > 80 {
				t.Errorf("%s: line is wider than 80 columns: %s", c.CommandPath(), line)
			}
		}
	})
}

func TestHelpAndManualPageShowTheJSONKeys(t *testing.T) {
	where, _, err := tree().Find([]string{"where"})
	if err != nil {
		t.Fatal(err)
	}
	keys := jsonhelp.Text(where)
	for _, args := range []string{"where --help", "help where"} {
		if got := run(t, "", strings.Fields(args)...); !strings.HasSuffix(got.out, "\nJSON output:\n"+keys) {
			t.Errorf("%s: %v", args, got)
		}
	}
	dir := t.TempDir()
	if got := run(t, "", "manual", dir); got.code != 0 {
		t.Fatal(got)
	}
	page, err := os.ReadFile(filepath.Join(dir, "firebreak-where.1"))
	if err != nil || !strings.Contains(string(page), ".SH JSON OUTPUT\n.EX\n"+keys) || !strings.Contains(string(page), "/usr/share/doc/firebreak/docs/") {
		t.Errorf("manual page (%v):\n%s", err, page)
	}
}

func TestPageDescribesTheSharedFlags(t *testing.T) {
	const page = "../../../../docs/reference/cli.md"
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"ca", "cert", "context", "dev", "json", "key", "node", "output", "router", "socket", "timeout"} {
		if !strings.Contains(string(data), "`--"+name) {
			t.Errorf("%s does not describe --%s, which most commands have", page, name)
		}
	}
}

package cli_test

import (
	"os"
	"path/filepath"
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

func TestHelpBeginsWithTheCommandsForNewcomers(t *testing.T) {
	root := tree()
	var first []string
	for _, c := range root.Commands() {
		if c.GroupID == root.Groups()[0].ID {
			first = append(first, c.Name())
		}
	}
	if got, want := strings.Join(first, " "), "dev init join status where"; got != want {
		t.Errorf("the first group has %s, want %s", got, want)
	}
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

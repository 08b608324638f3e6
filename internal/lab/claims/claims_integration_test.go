//go:build integration

package claims

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestClaimsHoldInTheirShortForm(t *testing.T) {
	if testing.Short() {
		t.Skip("only runs other programs")
	}
	runShort(t, func(c claim) bool { return !c.timed })
}

func runShort(t *testing.T, chosen func(claim) bool) {
	_, claims, err := read(thePage)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range claims {
		if !chosen(c) {
			continue
		}
		t.Run(c.title, func(t *testing.T) {
			if !c.timed {
				t.Parallel()
			}
			output, err := c.run(t.Context(), "../../..", true)
			if t.Log("\n" + output); err != nil || !strings.Contains(output, "|") {
				t.Errorf("%s: want a table, got %v", c.script(true), err)
			}
		})
	}
}

const sample = "# Claims\n\n## True\n\n```sh\necho one\n```\n\nThe short form adds `two`.\n\n```text\nold\n```\n\n" +
	"## False\n\n```sh\necho why >&2; false | cat\n```\n\n```text\nkept\n```\n"

func runSample(t *testing.T, text string, cfg Config) (page, printed string, err error) {
	t.Helper()
	cfg.Page = filepath.Join(t.TempDir(), "claims.md")
	if err := os.WriteFile(cfg.Page, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = Run(t.Context(), cfg, &out)
	after, _ := os.ReadFile(cfg.Page)
	return string(after), out.String(), err
}

func TestAClaimThatFailsFailsTheRunAndKeepsItsOldOutput(t *testing.T) {
	page, printed, err := runSample(t, sample, Config{Rewrite: true})
	if err == nil || !strings.Contains(err.Error(), `"False"`) || !strings.Contains(printed, "why") || !strings.Contains(printed, "1 of 2 claims held") {
		t.Errorf("%v, and it printed:\n%s", err, printed)
	}
	if !strings.Contains(page, "```text\none\n\nHeld on ") || !strings.HasSuffix(page, "```text\nkept\n```\n") {
		t.Errorf("the page is now:\n%s", page)
	}
}

func TestTheShortFormOfOneClaim(t *testing.T) {
	page, printed, err := runSample(t, sample, Config{Short: true, Only: "true"})
	if err != nil || page != sample || !strings.Contains(printed, "\none two\n") {
		t.Errorf("%v, and it printed:\n%s", err, printed)
	}
}

func TestARunThatWouldShowNothingFails(t *testing.T) {
	if _, _, err := runSample(t, sample, Config{Only: "nothing"}); err == nil || !strings.Contains(err.Error(), `"True"`) {
		t.Errorf("an unknown title: %v", err)
	}
	if _, _, err := runSample(t, sample+"\n## Words\n\nOnly.\n", Config{}); err == nil || !strings.Contains(err.Error(), `"Words"`) {
		t.Errorf("a claim without a command: %v", err)
	}
}

package canary_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the output in testdata")

// TestScripts runs each script in testdata. A step is a line of commands (see player.do), a line of
// four dashes, and the output up to the next empty line. Lines that begin with # are comments.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			script, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := play(string(script))
			if *rewrite {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if diff := cmp.Diff(string(script), got); diff != "" {
				t.Errorf("-script +core:\n%s", diff)
			}
		})
	}
}

// play returns a script with the output of each step.
func play(script string) string {
	p := newPlayer()
	var out strings.Builder
	inOutput := false
	for text := range strings.Lines(script) {
		text = strings.TrimSuffix(text, "\n")
		inOutput = text == "----" || inOutput && text != ""
		if inOutput {
			continue
		}
		fmt.Fprintln(&out, text)
		if text != "" && !strings.HasPrefix(text, "#") {
			fmt.Fprint(&out, "----\n", p.step(text))
		}
	}
	return out.String()
}

// step returns the output of some commands. It shows the state even if that has not changed, and
// leaves out the pings that were answered at once.
func (p *player) step(commands string) string {
	p.log = nil
	p.do(commands)
	if !slices.ContainsFunc(p.log, func(l line) bool { return l.kind == "state" }) {
		p.logf("state", "%s", p.state)
	}
	var out strings.Builder
	for _, l := range p.log {
		if l.kind != "ping" {
			fmt.Fprintln(&out, l)
		}
	}
	return out.String()
}

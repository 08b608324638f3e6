package e2e

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// TestReadmeCommandsWork runs the README's commands against a fleet that starts as in make demo.
func TestReadmeCommandsWork(t *testing.T) {
	t.Parallel()
	laptop := harness.New(t).AddHost("laptop")
	laptop.Launch(t, "dev", laptop.Command("dev", "--traffic", "20/s"))
	laptop.AwaitLog(t, "dev", "press Ctrl-C")
	shell := func(line string) *exec.Cmd {
		return laptop.Exec("/bin/sh", "-c", `exec "$0"`+strings.TrimPrefix(line, "bin/firebreak"), laptop.Program)
	}

	// These commands only read. Each exits with 4 while a region is late, or an alarm lasts.
	for _, line := range readmeBlock(t, "While the demo runs") {
		if strings.Contains(line, " watch ") {
			awaitFirstLine(t, laptop, shell(line))
			continue
		}
		harness.AwaitCommands(t, line, func() error {
			if r := exectest.Run(t, shell(line)); r.Code != 0 || r.Out == "" {
				return errors.New(r.String())
			}
			return nil
		})
	}

	var printed string
	for _, line := range readmeBlock(t, "ship a bad deploy") {
		r := exectest.Run(t, shell(line))
		if r.Code != 0 {
			t.Fatalf("%s: %v", line, r)
		}
		printed += r.Out
	}
	const failedAtHomes = `(?s)iad +\| 900 of 900 .*ams +\| 0 of 900 .*nrt +\| 0 of 900 .*healed.*iad +\| 0 of 900 `
	if !regexp.MustCompile(failedAtHomes).MatchString(printed) {
		t.Errorf("want failed requests only in iad, and none after the rollback:\n%s", printed)
	}

	if code := laptop.Stop("dev"); code != 0 {
		t.Errorf("dev exits with %d", code)
	}
}

// awaitFirstLine runs a command that follows something, until it has printed a line.
func awaitFirstLine(t *testing.T, h *harness.Host, cmd *exec.Cmd) {
	t.Helper()
	out, err := cmd.StdoutPipe()
	harness.Check(t, err)
	p := h.Launch(t, "watch", cmd)
	defer p.Kill()
	if !bufio.NewScanner(out).Scan() {
		t.Fatalf("%v ended without a line:%s", cmd, p.Tail())
	}
}

// readmeBlock returns the lines of the first shell block after a sentence.
func readmeBlock(t *testing.T, after string) []string {
	t.Helper()
	data, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, ok := strings.Cut(string(data), after)
	_, rest, ok2 := strings.Cut(rest, "```sh\n")
	block, _, ok3 := strings.Cut(rest, "```")
	if !ok || !ok2 || !ok3 {
		t.Fatalf("README has no shell block after %q", after)
	}
	return strings.Split(strings.TrimSpace(block), "\n")
}

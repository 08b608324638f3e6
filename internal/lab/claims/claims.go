// Package claims runs the commands of docs/claims.md, prints their output, and says which claims
// held. The page is the only list of claims: each of its sections has a command and its last output.
package claims

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

// Config says which claims to run, and how.
type Config struct {
	Page    string // path of the page; required
	Only    string // runs the claims whose title contains it, in any case; empty runs all
	Short   bool   // runs the short forms
	Rewrite bool   // writes the output of each claim that held into the page
}

// Run runs claims in the current directory, and returns an error if one did not hold.
func Run(ctx context.Context, cfg Config, out io.Writer) error {
	_, claims, err := read(cfg.Page)
	if err != nil {
		return err
	}
	var ran int
	var titles, failed []string
	for i, c := range claims {
		titles = append(titles, c.title)
		if !strings.Contains(strings.ToLower(c.title), strings.ToLower(cfg.Only)) {
			continue
		}
		ran++
		fmt.Fprintf(out, "## %s\n\n%s\n\n", c.title, c.script(cfg.Short))
		begun := time.Now()
		output, err := c.run(ctx, ".", cfg.Short)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			fmt.Fprintf(out, "%s\nFAILED: %v\n\n", output, err)
			failed = append(failed, c.title)
			continue
		}
		output += "\n" + heldLine(begun) + "\n"
		fmt.Fprintln(out, output)
		if cfg.Rewrite {
			if err := rewrite(cfg.Page, i, output); err != nil {
				return err
			}
		}
	}
	if ran == 0 {
		return fmt.Errorf("no claim's title contains %q: the titles are %q", cfg.Only, titles)
	}
	fmt.Fprintf(out, "%d of %d claims held.\n", ran-len(failed), ran)
	if len(failed) > 0 {
		return fmt.Errorf("these claims did not hold: %q", failed)
	}
	return nil
}

func read(file string) (page string, claims []claim, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", nil, fmt.Errorf("%w: run this from the repository's root", err)
	}
	if claims, err = parse(string(text)); err != nil {
		return "", nil, fmt.Errorf("%s: %w", file, err)
	}
	return string(text), claims, nil
}

// rewrite replaces the output of the claim with this index.
func rewrite(file string, i int, output string) error {
	page, claims, err := read(file)
	if err != nil {
		return err
	}
	return renameio.WriteFile(file, []byte(claims[i].withOutput(page, output)), 0o644)
}

// run runs the claim's command in a directory, and returns its standard output. If the command
// fails, the error has what it wrote to standard error.
func (c claim) run(ctx context.Context, dir string, short bool) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", c.script(short))
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &stdout, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) } // so each program stops its fleet
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%w\n%s", err, &stderr)
	}
	return stdout.String(), nil
}

// heldLine says when and where a claim was checked, and how long that took.
func heldLine(begun time.Time) string {
	processor, _ := bench.ThisMachine()
	return fmt.Sprintf("Held on %s, in %.0f s on %d CPUs (%s).",
		begun.UTC().Format(time.DateOnly), time.Since(begun).Seconds(), runtime.NumCPU(), processor)
}

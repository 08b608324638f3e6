// Command claims runs the commands of docs/claims.md, prints their output, and says which claims
// held. It exits with 1 if one did not. Run it from the repository's root, as make claims does.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

// options are the values of the flags.
type options struct {
	page, only     string
	short, rewrite bool
}

func main() {
	var o options
	flag.StringVar(&o.page, "page", "docs/claims.md", "the page")
	flag.StringVar(&o.only, "only", "", "run the claims whose title contains this text")
	flag.BoolVar(&o.short, "short", false, "run the short forms")
	flag.BoolVar(&o.rewrite, "rewrite", false, "write the output of each claim that held into the page")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := o.run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "claims:", err)
		os.Exit(1)
	}
}

func (o options) run(ctx context.Context, out io.Writer) error {
	_, claims, err := read(o.page)
	if err != nil {
		return err
	}
	var ran, open int
	var titles, failed []string
	for i, c := range claims {
		if titles = append(titles, c.title); !strings.Contains(strings.ToLower(c.title), strings.ToLower(o.only)) {
			continue
		}
		ran++
		fmt.Fprintf(out, "## %s\n\n%s\n\n", c.title, c.script(o.short))
		begun := time.Now()
		output, err := c.run(ctx, ".", o.short)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			fmt.Fprintf(out, "%s\nFAILED: %v\n\n", output, err)
			failed = append(failed, c.title)
			continue
		}
		verdict := "Held"
		if strings.Contains(output, notMeasured) {
			verdict, open = "Not decided", open+1
		}
		output += "\n" + stamp(verdict, begun) + "\n"
		fmt.Fprintln(out, output)
		if o.rewrite {
			if err := rewrite(o.page, i, output); err != nil {
				return err
			}
		}
	}
	if ran == 0 {
		return fmt.Errorf("no title contains %q: there are %q", o.only, titles)
	}
	if fmt.Fprintf(out, "%d of %d claims held; %d failed, %d not decided.\n", ran-len(failed)-open, ran, len(failed), open); len(failed) > 0 {
		return fmt.Errorf("these did not hold: %q", failed)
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

// notMeasured in an output says that the command lacked something that it needs to decide its
// claim.
const notMeasured = "not measured"

// stamp says when and where a claim was checked, and how long that took.
func stamp(verdict string, begun time.Time) string {
	processor, _ := bench.ThisMachine()
	return fmt.Sprintf("%s on %s, in %.0f s on %d CPUs (%s).", verdict, begun.UTC().Format(time.DateOnly), time.Since(begun).Seconds(), runtime.NumCPU(), processor)
}

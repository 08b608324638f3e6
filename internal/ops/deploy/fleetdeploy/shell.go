package fleetdeploy

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/hostdeploy"
)

const (
	sshFailed = 255      // the exit code of ssh for its own errors
	maxLine   = 64 << 10 // bytes; a longer line counts as several
)

var errUnreachable = errors.New("ssh has failed")

// sshOptions make ssh ask no question, and give up on a dead host. All else is the user's configuration.
var sshOptions = []string{"-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10"}

// shell runs deploys on hosts. Safe for concurrent use.
type shell struct {
	dir      string
	env      []string
	progress *log.Logger
}

// deploy runs `firebreak deploy` on a host. The result is nil if the host has printed none.
func (s shell) deploy(ctx context.Context, host string, args []string) (result *hostdeploy.Result, err error) {
	ssh := exec.CommandContext(ctx, "ssh", slices.Concat(sshOptions, []string{"--", host, s.command(args)})...)
	stdout, awaitStdout := lineWriter(func(line []byte) { // a login script may print lines too
		if r := hostdeploy.NewResult(); json.Unmarshal(line, &r) == nil && r.Worker != "" {
			result = &r
		}
	})
	stderr, awaitStderr := lineWriter(func(line []byte) { s.progress.Printf("%s | %s", host, printable.Text(string(line))) })
	ssh.Stdout = stdout
	ssh.Stderr = stderr
	err = ssh.Run()
	awaitStdout()
	awaitStderr()
	switch {
	case ssh.ProcessState.ExitCode() == sshFailed:
		return result, errUnreachable
	case err == nil && result == nil:
		return nil, errors.New("it has printed no result")
	}
	return result, err
}

// command returns the line for the host's shell.
func (s shell) command(args []string) string {
	var words []string
	if s.dir != "" {
		words = append(words, "cd", "--", fleet.ShellWord(strings.TrimPrefix(s.dir, "~/")), "&&")
	}
	words = append(words, "env")
	for _, variable := range s.env {
		words = append(words, fleet.ShellWord(variable))
	}
	words = append(words, fleet.Command(append([]string{"deploy", "--output", "ndjson"}, args...)...))
	return strings.Join(words, " ")
}

// lineWriter passes what it gets to a function, line by line. await returns after the last call.
func lineWriter(take func(line []byte)) (_ io.Writer, await func()) {
	from, to := io.Pipe()
	var reading sync.WaitGroup
	reading.Go(func() {
		lines := bufio.NewReaderSize(from, maxLine)
		for {
			line, _, err := lines.ReadLine()
			if err != nil {
				return
			}
			take(line)
		}
	})
	return to, func() {
		_ = to.Close()
		reading.Wait()
	}
}

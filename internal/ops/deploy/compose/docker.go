// Package compose reads and changes one Compose project through the docker command. It reads only data: the
// resolved configuration, hashes, labels and the output of inspect. Compose's messages go to the user unread.
//
// It also stores what a deploy must remember. All of that is in Docker, so it outlasts a reboot, and exactly
// those users can read and change it who can read the containers' secrets anyway.
package compose

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Command is one run of the docker command.
type Command struct {
	Args  []string
	Input []byte
	Show  io.Writer // if set, it gets both outputs as they come

	// Changes says that the command changes containers. It then keeps the project locked even if it outlives the caller.
	Changes bool
}

// Docker is the engine of this host.
type Docker interface {
	// Run returns a command's standard output.
	Run(ctx context.Context, c Command) ([]byte, error)
	// Send sends a request to the engine's API, for what the command has no flags for.
	Send(ctx context.Context, method, path string, body []byte) error
}

// Local is the Docker that the user's docker command reaches.
type Local struct {
	socket string
	Lock   *os.File // inherited by commands that change containers; may be nil
}

// FindLocal returns the user's Docker, if that runs on this host.
func FindLocal(ctx context.Context) (*Local, error) {
	l := &Local{}
	out, err := l.Run(ctx, Command{Args: []string{"context", "inspect", "--format", "{{.Endpoints.docker.Host}}"}})
	if err != nil {
		return nil, fmt.Errorf("%w: run this on a worker with Docker and Compose", err)
	}
	host := strings.TrimSpace(string(out))
	var ok bool
	if l.socket, ok = strings.CutPrefix(host, "unix://"); !ok {
		return nil, fmt.Errorf("docker reaches %s, which is no socket of this host: unset DOCKER_HOST and DOCKER_CONTEXT, or run this on that worker", host)
	}
	return l, nil
}

// Run implements Docker.
func (l *Local) Run(ctx context.Context, c Command) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "docker", c.Args...)
	cmd.Stdin = bytes.NewReader(c.Input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if c.Show != nil {
		cmd.Stdout = lossy{c.Show}
		cmd.Stderr = cmd.Stdout
	}
	if c.Changes && l.Lock != nil {
		cmd.ExtraFiles = []*os.File{l.Lock}
	}
	// Ctrl-C must reach only the caller, which decides whether the command may end half done.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second
	if err := cmd.Run(); err != nil {
		said := strings.TrimSpace(stderr.String())
		if said == "" {
			said = err.Error()
		}
		return nil, fmt.Errorf("docker %s: %s", strings.Join(c.Args[:min(2, len(c.Args))], " "), said)
	}
	return stdout.Bytes(), nil
}

// lossy ignores errors, so that a command does not fail because the user's terminal is gone.
type lossy struct{ io.Writer }

func (l lossy) Write(p []byte) (int, error) {
	_, _ = l.Writer.Write(p)
	return len(p), nil
}

// Send implements Docker.
func (l *Local) Send(ctx context.Context, method, path string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json") // Docker ignores it for an archive
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", l.socket)
	}
	reply, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode >= http.StatusMultipleChoices {
		said, _ := io.ReadAll(io.LimitReader(reply.Body, 4096)) // the status says enough without it
		return fmt.Errorf("docker answers %s: %s", reply.Status, bytes.TrimSpace(said))
	}
	return nil
}

// read runs a command that changes nothing.
func (p *Project) read(ctx context.Context, args ...string) ([]byte, error) {
	return p.docker.Run(ctx, Command{Args: args})
}

// change runs a command to its end, even if ctx ends. Otherwise Docker could finish the change after the caller has looked.
func (p *Project) change(ctx context.Context, c Command) error {
	c.Changes = true
	_, err := p.docker.Run(context.WithoutCancel(ctx), c)
	return err
}

// do is change for a command without input or output.
func (p *Project) do(ctx context.Context, args ...string) error {
	return p.change(ctx, Command{Args: args})
}

// inspect returns the objects of a kind, such as "volume", that some arguments of ls select.
func inspect[T any](ctx context.Context, p *Project, kind string, selection ...string) (found []T, err error) {
	for range 3 { // an object may vanish between the two commands
		var out []byte
		if out, err = p.read(ctx, slices.Concat([]string{kind, "ls", "--quiet"}, selection)...); err != nil || len(bytes.TrimSpace(out)) == 0 {
			return nil, err
		}
		if out, err = p.read(ctx, append([]string{kind, "inspect"}, strings.Fields(string(out))...)...); err == nil {
			err = json.Unmarshal(out, &found)
			return found, err
		}
	}
	return nil, err
}

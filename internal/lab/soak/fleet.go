package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// fleet has the processes of a soak. Only one goroutine starts and ends them.
type fleet struct {
	cfg Config
	all []*process // constant after form
}

// process is one role on a host with an address of its own.
type process struct {
	role, host, dir, ip string
	stays               bool // it is never disturbed

	config struct { // the keys of its file that the soak needs
		Admin, Data, Socket string
		HTTP, DNS           struct{ Listen string }
		Checkpoint          struct{ Dir string }
	}

	cmd   *exec.Cmd
	ended chan struct{} // closed when cmd has ended
}

func (p *process) String() string { return p.role + " " + p.host }

func (p *process) file(suffix string) string { return filepath.Join(p.dir, p.role+suffix) }

const schema = `CREATE TABLE notes (id INTEGER NOT NULL PRIMARY KEY, text TEXT NOT NULL DEFAULT '');`

// form makes the fleet and starts it.
func (f *fleet) form(ctx context.Context) error {
	if err := os.WriteFile(f.schemaFile(), []byte(schema), 0o600); err != nil {
		return err
	}
	dir, ip := filepath.Join(f.cfg.Dir, "first"), loopback.Host()
	_, err := f.run(ctx, "init", "--fleet", "soak", "--region", "iad", "--ttl", "5m", "--name", "first", "--dir", dir, "--address", ip)
	for _, role := range []string{"global", "router", "region"} {
		if err == nil {
			err = f.add(&process{role: role, host: "first", dir: dir, ip: ip, stays: true})
		}
	}
	for _, p := range []*process{
		{role: "edge", host: "e1", stays: true},
		{role: "global", host: "g2"},
		{role: "region", host: "w2"},
		{role: "router", host: "r2"},
		{role: "region", host: "w3"},
		{role: "edge", host: "e2"},
	} {
		if err == nil {
			err = f.join(ctx, p)
		}
	}
	return err
}

func (f *fleet) schemaFile() string { return filepath.Join(f.cfg.Dir, "schema.sql") }

// join lets a new host join, and starts its process.
func (f *fleet) join(ctx context.Context, p *process) error {
	as := "--role=" + p.role
	if p.role == "region" {
		as = "--region=iad"
	}
	token, err := f.run(ctx, "token", "create", as)
	for try := 0; err != nil && try < 60 && backoff.Wait(ctx, time.Second) == nil; try++ { // the global node may be starting
		token, err = f.run(ctx, "token", "create", as)
	}
	if err != nil {
		return err
	}
	p.dir, p.ip = filepath.Join(f.cfg.Dir, p.host), loopback.Host()
	token = token[strings.LastIndexByte(token, ' ')+1:] // the line is a whole command
	if _, err := f.run(ctx, "join", token, "--name", p.host, "--dir", p.dir, "--address", p.ip); err != nil {
		return err
	}
	return f.add(p)
}

// add completes the configuration of a process that has joined, and starts it.
func (f *fleet) add(p *process) error {
	text, err := os.ReadFile(p.file(".toml"))
	if err != nil {
		return err
	}
	if p.role == "region" {
		text = append(fmt.Appendf(nil, "schema = %q\n", f.schemaFile()), text...)
	}
	if err := errors.Join(toml.Unmarshal(text, &p.config), os.WriteFile(p.file(".toml"), text, 0o600)); err != nil {
		return fmt.Errorf("configuration of %v: %w", p, err)
	}
	if err := f.start(p); err != nil {
		return err
	}
	f.all = append(f.all, p)
	return nil
}

// those returns the processes for which is holds.
func (f *fleet) those(is func(*process) bool) []*process {
	return slices.DeleteFunc(slices.Clone(f.all), func(p *process) bool { return !is(p) })
}

func (f *fleet) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, f.cfg.Program, args...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + f.cfg.Dir, "XDG_STATE_HOME=" + f.cfg.Dir}
	return cmd
}

// run runs a command as the fleet's operator, and returns its output.
func (f *fleet) run(ctx context.Context, args ...string) (string, error) {
	var errs strings.Builder
	cmd := f.command(ctx, args...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("firebreak %s: %w: %s", args[0], err, strings.TrimSpace(errs.String()))
	}
	return strings.TrimSpace(string(out)), nil
}

func (f *fleet) start(p *process) error {
	log, err := os.OpenFile(p.file(".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the child has its own
	cmd, ended := f.command(context.Background(), "run", "--role", p.role, "-c", p.file(".toml")), make(chan struct{})
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %v: %w", p, err)
	}
	p.cmd, p.ended = cmd, ended
	go func() {
		defer close(ended)
		_ = cmd.Wait() // check reports the exit code
	}()
	return nil
}

func (f *fleet) kill() {
	for _, p := range f.all {
		p.kill()
	}
}

// check returns an error if the process has ended.
func (p *process) check() error {
	select {
	case <-p.ended:
		return fmt.Errorf("%v exited unexpectedly (%v): see %s", p, p.cmd.ProcessState, p.file(".log"))
	default:
		return nil
	}
}

// stopWithin is how long a process has to end after SIGTERM.
const stopWithin = 20 * time.Second

func (p *process) stop() {
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // fails if it has ended
	select {
	case <-p.ended:
	case <-time.After(stopWithin):
		p.kill()
	}
}

// kill ends the process and its children, as systemd would.
func (p *process) kill() {
	if p.check() == nil {
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) // fails if it has just ended
	}
	<-p.ended
}

// paused suspends the process while during runs.
func (p *process) paused(during func()) error {
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return fmt.Errorf("pause %v: %w", p, err)
	}
	during()
	return p.cmd.Process.Signal(syscall.SIGCONT)
}

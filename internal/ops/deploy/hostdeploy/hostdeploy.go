// Package hostdeploy replaces the containers of Compose services on this worker: `firebreak deploy`.
//
// A run first ends what a killed run has left. It then plans, and refuses before it changes a container. It
// replaces one service after the other, and stops at the first that fails.
//
// Throughout a replacement, the old or the new containers are served. A note in Docker says which are the old
// ones. Until the note is committed, a failure or the next run undoes the replacement. After that, it finishes it.
package hostdeploy

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Request describes a deploy.
type Request struct {
	Services []string // none means those that have changed; for Rollback, those of the last deploy

	Rollback  bool // deploy the kept releases
	Check     bool // only refuse what would be refused
	NoTrial   bool // set no share, and ask for no verdict
	NoMigrate bool // run no one-shot dependency
	Ready     bool // ask no edge

	ShareVolumes []string // the services whose old and new containers may write to the same volumes
	IgnoredEdges []string
	Timeout      time.Duration // of each wait for containers or edges
	Pause        time.Duration // for the edges that nobody asks
	DrainTimeout time.Duration // for the open connections of containers that have lost their traffic
}

// Result says what a run has done, also if it has failed.
type Result struct {
	Region   string                      `json:"region"`
	Worker   string                      `json:"worker"`
	Changed  []string                    `json:"changed"` // the services that now run another release
	Verdicts map[string]edgewait.Verdict `json:"verdicts"`
	Killed   []string                    `json:"killed"` // the containers that did not stop in time
}

// NewResult returns the result of a run that has done nothing.
func NewResult() Result {
	return Result{Changed: []string{}, Verdicts: map[string]edgewait.Verdict{}, Killed: []string{}}
}

// deployer is one run.
type deployer struct {
	Request
	docker   compose.Docker
	node     node
	progress io.Writer // safe for concurrent use
	proc     string    // the directory of the proc file system
	lock     func(project string) error

	begun   time.Time
	project *compose.Project
	result  Result
}

// Run deploys the project of the current directory, and describes its steps on progress. It goes back when ctx
// ends or the terminal hangs up. It goes on if progress cannot be written, as after a lost ssh connection.
func Run(ctx context.Context, client regionpb.RegionServiceClient, req Request, progress io.Writer) (Result, error) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // unlike Ignore, commands do not inherit this
	if !signal.Ignored(syscall.SIGHUP) {
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	docker, err := compose.FindLocal(ctx)
	if err != nil {
		return NewResult(), err
	}
	defer func() { _ = docker.Lock.Close() }() // it may be nil
	d := &deployer{Request: req, docker: docker, node: &regionNode{client: client, ignored: req.IgnoredEdges}, progress: &serial{to: progress}, proc: "/proc"}
	d.lock = func(project string) (err error) {
		docker.Lock, err = lock(project)
		return err
	}
	err = d.run(ctx)
	return d.result, err
}

func (d *deployer) run(ctx context.Context) (err error) {
	d.begun = time.Now()
	d.result = NewResult()
	if d.result.Region, d.result.Worker, err = d.node.identify(ctx); err != nil {
		return err
	}
	plan := d.planDeploy
	if d.Rollback {
		plan = d.planRollback
		d.project, err = compose.LoadName(ctx, d.docker, d.progress)
	} else {
		d.project, err = compose.Load(ctx, d.docker, d.progress, d.Services)
	}
	if err != nil {
		return err
	}
	if err := d.lock(d.project.Name); err != nil {
		return err
	}
	if err := d.endKilledRuns(ctx); err != nil {
		return err
	}
	steps, err := plan(ctx)
	if err != nil || d.Check {
		return err
	}
	for _, step := range steps {
		if err := context.Cause(ctx); err != nil {
			return d.withChanged(err)
		}
		if err := step(ctx); err != nil {
			return d.withChanged(err)
		}
	}
	return nil
}

// lock binds an abstract socket. Unlike a file, that needs no directory which all users can write.
func lock(project string) (*os.File, error) {
	name := fmt.Sprintf("@firebreak-deploy.%.40s.%.8x", project, sha256.Sum256([]byte(project)))
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name})
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("another deploy of %s is running: wait until it has ended", project)
	} else if err != nil {
		return nil, fmt.Errorf("lock the project: %w", err)
	}
	defer socket.Close()
	return socket.File()
}

// say prints a line of progress.
func (d *deployer) say(service, format string, args ...any) {
	fmt.Fprintf(d.progress, "%3.0fs %s: %s\n", time.Since(d.begun).Seconds(), service, printable.Line(fmt.Sprintf(format, args...)))
}

// serial makes a writer safe for concurrent use.
type serial struct {
	mu sync.Mutex
	to io.Writer
}

func (s *serial) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.to.Write(p)
}

package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// bulkDaemon is the daemon of the worker that changes its machines.
type bulkDaemon interface {
	// prepare makes the list of a release, and change hands it to the daemon.
	prepare(release int) error
	change(ctx context.Context) error
	// tell lets the daemon know the state of an event, and returns when the event began.
	tell(ctx context.Context, e *bulkEvent) (time.Time, error)
}

type startDaemon func(context.Context, *bulkFleet) (bulkDaemon, error)

// worker returns the node that changes its machines. It is no gateway, so no edge watches it.
func (f *bulkFleet) worker() devfleet.Node { return f.Plan().In("iad")[2] }

func bulkID(machine int) string { return fmt.Sprintf("m%05d", machine) }

// platformDaemon sends full lists with Reconcile, and events with the calls for single machines.
type platformDaemon struct {
	f    *bulkFleet
	node regionClient
	list []*regionv1.Machine
}

func startPlatform(_ context.Context, f *bulkFleet) (bulkDaemon, error) {
	return &platformDaemon{f: f, node: f.Daemon(f.worker())}, nil
}

func (d *platformDaemon) prepare(release int) error {
	d.list = nil
	for i := range d.f.machines {
		m := served(appName(i%d.f.apps), 0)
		m.Id = bulkID(i)
		m.Addresses = []string{bulkAddress(release, i)}
		d.list = append(d.list, m)
	}
	return nil
}

func (d *platformDaemon) change(ctx context.Context) error {
	stream, err := d.node.Reconcile(ctx)
	if err != nil {
		return err
	}
	list := d.list
	for _, e := range d.f.events {
		if e.isListed() {
			list = append(list, e.row())
		}
	}
	for _, m := range list {
		if stream.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Machine{Machine: m}}) != nil {
			break // the next call returns the cause
		}
	}
	_, err = stream.CloseAndRecv()
	return err
}

func (d *platformDaemon) tell(ctx context.Context, e *bulkEvent) (began time.Time, err error) {
	began = time.Now()
	switch {
	case e.kind == failedCheck:
		_, err = d.node.SetHealth(ctx, &regionv1.SetHealthRequest{Health: []*regionv1.Health{{Id: e.id, Status: e.row().Health}}})
	case e.isListed():
		_, err = d.node.Publish(ctx, &regionv1.PublishRequest{Machines: []*regionv1.Machine{e.row()}})
	default:
		_, err = d.node.Withdraw(ctx, &regionv1.WithdrawRequest{Ids: []string{e.id}})
	}
	return began, err
}

// libraryDaemon is package worker of this source tree, in the bench's process.
type libraryDaemon struct {
	f      *bulkFleet
	daemon *worker.Daemon
	next   []worker.Machine
	list   atomic.Pointer[[]worker.Machine]
}

func startLibrary(ctx context.Context, f *bulkFleet) (_ bulkDaemon, err error) {
	d := &libraryDaemon{f: f}
	d.list.Store(new([]worker.Machine))
	d.daemon, err = worker.New(worker.Config{Socket: f.Socket(f.worker()), Sources: []worker.Source{{Name: "bench", List: d.machines}}})
	if err != nil {
		return nil, err
	}
	go d.daemon.Run(ctx) // after an error, no machine arrives
	return d, nil
}

func (d *libraryDaemon) machines(context.Context) ([]worker.Machine, error) {
	var list []worker.Machine
	for _, e := range d.f.events {
		m := worker.Machine{ID: e.id, App: e.app, Addresses: []string{e.address}, Services: []worker.Service{{Name: "http", Port: e.port}}}
		if e.kind == failedCheck {
			m.Check = check.Check{Kind: check.HTTP, Interval: 100 * time.Millisecond, Failures: 1}
		}
		if e.kind == stopped && e.active.Load() {
			m.State = worker.Stopping
		}
		if e.isListed() {
			list = append(list, m)
		}
	}
	return slices.Concat(*d.list.Load(), list), nil
}

func (d *libraryDaemon) prepare(release int) error {
	d.next = nil
	for i := range d.f.machines {
		d.next = append(d.next, worker.Machine{
			ID: bulkID(i), App: appName(i % d.f.apps), Addresses: []string{bulkAddress(release, i)},
			Services: []worker.Service{{Name: "http", Port: 8080}},
		})
	}
	return nil
}

func (d *libraryDaemon) change(context.Context) error {
	list := d.next
	d.list.Store(&list)
	d.daemon.Changed()
	return nil
}

func (d *libraryDaemon) tell(ctx context.Context, e *bulkEvent) (time.Time, error) {
	if e.kind == failedCheck {
		return e.awaitCheck(ctx)
	}
	d.daemon.Changed()
	return time.Now(), nil
}

// filesDaemon is the program's worker daemon. Its directory of service files is a link, which a release replaces.
type filesDaemon struct {
	f    *bulkFleet
	link string
	next string // the directory of the latest release
}

func startFiles(_ context.Context, f *bulkFleet) (bulkDaemon, error) {
	d := &filesDaemon{f: f, link: filepath.Join(f.Dir(), "services")}
	file := filepath.Join(f.Dir(), "worker.toml")
	text := fmt.Appendf(nil, "socket = %q\naddress = '127.0.0.1'\nadmin = ''\n[files]\ndir = %q\n", f.Socket(f.worker()), d.link)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return nil, err
	}
	return d, startProcess(f.run, exec.Command(f.binary, "run", "--role", "worker", "-c", file))
}

func (d *filesDaemon) prepare(release int) error {
	d.next = fmt.Sprint(d.link, "-", release)
	err := errors.Join(os.RemoveAll(fmt.Sprint(d.link, "-", release-2)), os.Mkdir(d.next, 0o700))
	for i := 0; i < d.f.machines && err == nil; i++ {
		err = d.write(bulkID(i), appName(i%d.f.apps), bulkAddress(release, i), 8080, "")
	}
	for _, e := range d.f.events {
		err = errors.Join(err, d.writeEvent(e))
	}
	return err
}

func (d *filesDaemon) write(id, app, address string, port int, more string) error {
	text := fmt.Appendf(nil, "app = %q\naddress = %q\nport = %d\n%s", app, address, port, more)
	return os.WriteFile(filepath.Join(d.next, id+".toml"), text, 0o600)
}

func (d *filesDaemon) writeEvent(e *bulkEvent) error {
	more := ""
	switch {
	case !e.isListed():
		more = "enable = false"
	case e.kind == failedCheck:
		more = "[check]\nkind = 'http'\ninterval = '100ms'\nfailures = 1"
	case e.kind == stopped && e.active.Load():
		more = "state = 'stopping'"
	}
	return d.write(e.id, e.app, e.address, e.port, more)
}

func (d *filesDaemon) change(context.Context) error {
	fresh := d.link + ".new"
	return errors.Join(os.RemoveAll(fresh), os.Symlink(d.next, fresh), os.Rename(fresh, d.link))
}

func (d *filesDaemon) tell(ctx context.Context, e *bulkEvent) (time.Time, error) {
	if e.kind == failedCheck {
		return e.awaitCheck(ctx)
	}
	return time.Now(), d.writeEvent(e)
}

package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

const (
	edgeApps     = 1000
	edgeMachines = 10 * edgeApps
	edgeRate     = 100 // updates a second
	edgeUpdates  = 10 * time.Second
)

// subject is a process whose cost is measured.
type subject struct {
	name  string
	pid   int
	empty int // its resident bytes while the fleet had no machine
}

// edgeCost runs a bare catalog, which is the example proxy, and three edges side by side.
func edgeCost(ctx context.Context, r *bench.Run) error {
	// With canaries, one of the compared catalogs would get each new row a second before the others.
	f, err := start(ctx, r, real.Config{Spec: oneRegion(1), NoCanary: true})
	if err != nil {
		return err
	}
	bare, err := startBareCatalog(ctx, r, f)
	if err != nil {
		return err
	}
	subjects := []subject{{name: "bare catalog", pid: bare.Process.Pid}}
	var first *realproxy.Host
	for _, name := range []string{"DNS", "xDS", "template"} {
		if _, err := realproxy.Envoy.Program(); name == "xDS" && err != nil {
			r.Note("xDS is not measured: %v", err)
			continue
		}
		host, err := startEdge(ctx, f, name)
		if err != nil {
			return err
		}
		defer host.Close()
		subjects = append(subjects, subject{name: name, pid: host.EdgePID()})
		if first == nil {
			first = host
		}
	}
	for i := range subjects {
		_, subjects[i].empty = real.Usage(subjects[i].pid)
	}
	if err := measureUpdates(ctx, r, f, subjects); err != nil {
		return err
	}
	return measureDNS(ctx, r, first)
}

func startBareCatalog(ctx context.Context, r *bench.Run, f processes) (*exec.Cmd, error) {
	program, err := gobuild.Program(ctx, "deploy/examples/proxy")
	if err != nil {
		return nil, err
	}
	id, err := f.Issue(identity.ID{Role: identity.Client, Name: "bare"})
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(program, "--listen", "127.0.0.1:0", "--routers", f.Plan().Addresses(devfleet.Router)[0],
		"--apps", strings.Join(appNames(), ","),
		"--cert", id.Files().Cert, "--key", id.Files().Key, "--ca", id.Files().CA, "--dir", f.Dir())
	return cmd, startProcess(r, cmd)
}

func appNames() (apps []string) {
	for i := range edgeApps {
		apps = append(apps, appName(i))
	}
	return apps
}

// startEdge starts an edge that is used in one way. Like the bare catalog, it has a list of the
// apps, so that their empty entries count for neither.
func startEdge(ctx context.Context, f processes, way string) (*realproxy.Host, error) {
	cfg := realproxy.Config{Fleet: f.Fleet, Binary: f.binary, Dir: filepath.Join(f.Dir(), "host_"+way)}
	from := filepath.Join(f.Dir(), "nginx.conf.tmpl")
	cfg.Change = func(e *config.Edge) {
		e.Apps, e.DNS.Rate = appNames(), 1<<30
		if way == "template" {
			e.Templates = []config.Template{{From: from, To: filepath.Join(cfg.Dir, "nginx.conf")}}
		}
	}
	if way == "xDS" {
		cfg.Proxies = map[realproxy.Kind]string{realproxy.Envoy: ""}
	}
	text, _ := proxyconfig.Text("nginx")
	if err := os.WriteFile(from, []byte(text), 0o600); err != nil {
		return nil, err
	}
	return realproxy.Start(ctx, cfg)
}

// edgeMachine returns the n-th machine. Each number has its own address, and replaces the
// machine of edgeMachines before.
func edgeMachine(n int) *regionv1.Machine {
	m := machineOf(appName(n%edgeApps), fmt.Sprintf("%014x", n%edgeMachines), int64(n))
	m.Addresses[0] = "127" + strings.TrimPrefix(m.Addresses[0], "10")
	m.Services = []*regionv1.Service{{Name: "http", Port: 8080}}
	return m
}

// measureUpdates publishes all machines, and then changes them.
func measureUpdates(ctx context.Context, r *bench.Run, f processes, subjects []subject) error {
	daemon := f.Daemon(f.Plan().In("iad")[0])
	if err := f.publishAll(ctx, "iad", edgeMachines, edgeMachine); err != nil {
		return err
	}
	next := edgeMachines
	update := func(d time.Duration) error {
		first := next
		cfg := openloop.Config{Rate: edgeRate, Duration: d}
		_, err := offer(ctx, cfg, func(ctx context.Context, i uint64, _ time.Time) error {
			return publish(ctx, daemon, edgeMachine(first+int(i)))
		})
		next += edgeMachines
		return err
	}
	if err := update(edgeUpdates / 2); err != nil { // until all have the machines
		return err
	}
	var pids []int
	for _, s := range subjects {
		pids = append(pids, s.pid)
	}
	cpu, wall, err := cpuDuring(pids, func() error { return update(edgeUpdates) })
	if err != nil {
		return err
	}
	memory := make([]float64, len(subjects))
	for i, s := range subjects {
		_, resident := real.Usage(s.pid)
		memory[i] = float64(resident - s.empty)
		r.Note("%s: %.0f MB without machines, %.0f MB with them; %.1f %% of a core at %d updates/s",
			s.name, float64(s.empty)/1e6, float64(resident)/1e6, 100*cpu[i]/wall, edgeRate)
		if i > 0 {
			r.Count(s.name+" vs. a bare catalog: memory for the machines", memory[i]/memory[0], "×", bench.AtMost(2))
			r.Count(s.name+" vs. a bare catalog: CPU time", cpu[i]/cpu[0], "×", bench.AtMost(2))
		}
	}
	return nil
}

// measureDNS asks for the addresses of all apps in turn, with some questions always on their way.
func measureDNS(ctx context.Context, r *bench.Run, host *realproxy.Host) error {
	const questions, atOnce = 200_000, 64
	conn, err := new(net.Dialer).DialContext(ctx, "udp", host.DNS)
	if err != nil {
		return err
	}
	defer conn.Close()
	messages := make([][]byte, edgeApps)
	for i := range messages {
		messages[i], err = new(dns.Msg).SetQuestion(appName(i)+".firebreak.internal.", dns.TypeA).Pack()
		if err != nil {
			return err
		}
	}
	before, err := bench.CPUTime(host.EdgePID())
	if err = errors.Join(err, conn.SetDeadline(time.Now().Add(timeout))); err != nil {
		return err
	}
	reply := make([]byte, dns.MinMsgSize)
	for i := range questions + atOnce {
		if i < questions {
			_, err = conn.Write(messages[i%edgeApps])
		}
		if err == nil && i >= atOnce {
			const answerCount = 7 // its low byte in the header
			_, err = conn.Read(reply)
			if err == nil && reply[answerCount] != edgeMachines/edgeApps {
				err = fmt.Errorf("an answer has %d addresses", reply[answerCount])
			}
		}
		if err != nil {
			return fmt.Errorf("DNS: %w", err)
		}
	}
	after, err := bench.CPUTime(host.EdgePID())
	rate := questions / (after - before).Seconds()
	r.Count("DNS answers of 10 addresses per CPU second", rate, "", bench.AtLeast(50_000))
	return err
}

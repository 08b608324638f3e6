package fleetbench

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	subscribedMachines = 20_000
	subscribedChanges  = 500             // that one measurement makes,
	subscribedFor      = 3 * time.Second // unless they take longer than this
)

// subscribed is a node with many machines, and a client of one subscription there.
type subscribed struct {
	pid     int
	daemon  regionClient
	lines   *bufio.Scanner
	changes int64
}

func subscriptions(ctx context.Context, r *bench.Run) error {
	spec := devfleet.Spec{Regions: []fleet.Region{"table", "view", "join", "join-by-id"}, Workers: 1, Globals: 1, Routers: 1}
	f, err := start(ctx, r, real.Config{Spec: spec})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*timeout)
	defer cancel()
	var nodes [4]*subscribed
	for i, sql := range []string{
		"SELECT id, app, addresses FROM fleet_machines",
		"SELECT id, app, addresses FROM fleet_current",
		"SELECT c.id, c.app, c.addresses, h.status FROM fleet_current c LEFT JOIN fleet_health h ON h.worker = c.worker AND h.id = c.id",
		"SELECT c.id, c.app, c.addresses, h.status FROM fleet_current c JOIN fleet_health h USING (id)",
	} {
		if nodes[i], err = subscribe(ctx, r, f, f.Plan().Of(devfleet.Region)[i], sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	plain := 0.0
	for _, c := range []struct {
		name   string
		node   *subscribed
		change func(*subscribed, context.Context) (string, error)
	}{
		{"fleet_machines", nodes[0], (*subscribed).changeAddress},
		{"fleet_current", nodes[1], (*subscribed).changeAddress},
		{"the join, a machine changes", nodes[2], (*subscribed).changeAddress},
		{"the join, its health changes", nodes[2], (*subscribed).changeHealth},
		{"the join by id alone", nodes[3], (*subscribed).changeAddress},
	} {
		ms, longest, err := c.node.measure(ctx, c.change)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		r.Note("%s: %.2f ms of CPU for a change; the slowest arrived after %.0f ms.", c.name, ms, 1000*longest.Seconds())
		if plain == 0 {
			plain = ms
			continue
		}
		r.Count(c.name+" vs. fleet_machines: CPU time", ms/plain, "×", bench.AtMost(3))
	}
	return nil
}

// subscribe fills a node, and reads the rows of a new subscription there.
func subscribe(ctx context.Context, r *bench.Run, f processes, n devfleet.Node, sql string) (*subscribed, error) {
	s := &subscribed{pid: f.PID(n), daemon: f.Daemon(n)}
	if err := s.fill(ctx); err != nil {
		return nil, err
	}
	events, err := real.Call(ctx, http.DefaultClient, agent{string(n.Name), n.HTTP}.url("subscriptions"), sql)
	if err != nil {
		return nil, err
	}
	r.Cleanup(events.Close)
	s.lines = bufio.NewScanner(events)
	return s, readUpTo(s.lines, `{"eoq"`)
}

// fill publishes the machines, each with a passing check.
func (s *subscribed) fill(ctx context.Context) error {
	const batch = 1000
	for first := int64(0); first < subscribedMachines; first += batch {
		var machines []*regionv1.Machine
		health := &regionv1.SetHealthRequest{}
		for i := first; i < first+batch; i++ {
			m := machineOf(appName(int(i%100)), fmt.Sprint("m", i), i)
			machines = append(machines, m)
			health.Health = append(health.Health, &regionv1.Health{Id: m.Id, Status: regionv1.HealthStatus_HEALTH_STATUS_PASSING})
		}
		if err := publish(ctx, s.daemon, machines...); err != nil {
			return err
		}
		if _, err := s.daemon.SetHealth(ctx, health); err != nil {
			return err
		}
	}
	return nil
}

// changeAddress changes the next machine, and returns a text that only the last event of that change has.
func (s *subscribed) changeAddress(ctx context.Context) (string, error) {
	m := machineOf(appName(int(s.changes%100)), fmt.Sprint("m", s.changes), subscribedMachines+s.changes)
	return m.Addresses[0] + `\"`, publish(ctx, s.daemon, m)
}

// changeHealth is changeAddress for the machine's check.
func (s *subscribed) changeHealth(ctx context.Context) (string, error) {
	health := &regionv1.Health{Id: fmt.Sprint("m", s.changes), Status: regionv1.HealthStatus_HEALTH_STATUS_WARNING}
	_, err := s.daemon.SetHealth(ctx, &regionv1.SetHealthRequest{Health: []*regionv1.Health{health}})
	return `"warning"`, err
}

// measure makes one change after another has arrived. It returns the node's CPU time for each in
// milliseconds, and the longest time from a write to its event.
func (s *subscribed) measure(ctx context.Context, change func(*subscribed, context.Context) (string, error)) (ms float64, longest time.Duration, err error) {
	made := 0
	used, _, err := cpuDuring([]int{s.pid}, func() error {
		for end := time.Now().Add(subscribedFor); made < 3 || made < subscribedChanges && time.Now().Before(end); made++ {
			s.changes++
			begun := time.Now()
			text, err := change(s, ctx)
			if err != nil {
				return err
			}
			if err := readUpTo(s.lines, text); err != nil {
				return err
			}
			longest = max(longest, time.Since(begun))
		}
		return nil
	})
	if err != nil {
		return 0, 0, err
	}
	return 1000 * used[0] / float64(made), longest, nil
}

func readUpTo(lines *bufio.Scanner, text string) error {
	for lines.Scan() {
		if strings.Contains(lines.Text(), text) {
			return nil
		}
	}
	return fmt.Errorf("the subscription ended before a line with %s: %w", text, cmp.Or(lines.Err(), io.EOF))
}

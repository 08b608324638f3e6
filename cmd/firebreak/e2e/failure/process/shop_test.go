//go:build integration

package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	fleetnames "github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// shop is an app with real programs in iad, on two workers. w1 runs the worker daemon. The machines of w3 are
// published by hand. After the checkpoint, one program of each ends, and another app
// takes its port.
type shop struct {
	f        *fleet
	w1, w3   *process
	programs map[string]harness.Machine
}

func (f *fleet) openShop() *shop {
	t := f.t
	s := &shop{f: f, programs: map[string]harness.Machine{}}
	f.each("iad-w1", func(p *process) { s.w1 = p })
	f.each("iad-w3", func(p *process) { s.w3 = p })
	for _, name := range []string{"stays", "ends", "far-stays", "far-ends"} {
		s.programs[name] = s.w1.Serve(t, judge.Machine{App: "shop", ID: fleetnames.MachineID(name)}, 0)
	}
	harness.Check(t, os.Mkdir(s.w1.Path("services"), 0o700))
	for _, name := range []string{"stays", "ends"} {
		s.w1.Write(t, "services/"+name+".toml", fmt.Sprintf("app = 'shop'\nport = %d\n", s.programs[name].Port))
	}
	s.w1.Write(t, "worker.toml", fmt.Sprintf("socket = %q\naddress = %q\nadmin = %q\n[files]\ndir = %q\n", s.w1.Socket(), f.host, f.address(), s.w1.Path("services")))
	s.w1.Launch(t, "worker", s.w1.RoleCommand("worker"))

	for _, name := range []string{"far-stays", "far-ends"} {
		f.mustAt("iad/w3", "machine", "publish", name, "--app", "shop", "--address", f.host, "--port", strconv.Itoa(s.programs[name].Port))
	}
	f.step("w1 has all of shop", func() error {
		const sql = `SELECT 'rows=' || count(*) FROM fleet_current WHERE app = 'shop' AND state = 'started'`
		if r := f.run(append([]string{"sql", sql}, f.at("iad/w1")...)...); !strings.Contains(r.Out, "rows=4") {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	return s
}

// shrink ends two programs, and returns once the proxies have dropped them, and another app has their ports.
func (s *shop) shrink(proxies ...*catalog.Client) {
	harness.Check(s.f.t, os.Remove(s.w1.Path("services/ends.toml")))
	s.f.mustAt("iad/w3", "machine", "withdraw", "far-ends")
	s.f.truth = append(s.f.truth, machine{"iad", "shop", "stays.w1.iad"}, machine{"iad", "shop", "far-stays"})
	for _, c := range proxies {
		s.f.step("a proxy has the machines that stay", serves(c, "far-stays", "stays.w1.iad"))
	}
	for _, name := range []string{"ends", "far-ends"} {
		harness.Check(s.f.t, s.programs[name].Close())
		s.f.step("the port is free", func() error { // a child that is being forked holds closed listeners
			free, err := net.Listen("tcp", net.JoinHostPort(s.f.host, strconv.Itoa(s.programs[name].Port)))
			if err == nil {
				err = free.Close()
			}
			return err
		})
		s.w1.Serve(s.f.t, judge.Machine{App: "bank"}, s.programs[name].Port)
	}
}

// listOfW3 returns what the daemon of w3 lists of shop.
func (s *shop) listOfW3() string {
	return fmt.Sprintf(`{"id":"far-stays","app":"shop","addresses":[%q],"services":[{"port":%d}]}`+"\n", s.f.host, s.programs["far-stays"].Port)
}

// serves returns a check that a proxy has exactly these sorted machines of shop.
func serves(c *catalog.Client, want ...string) func() error {
	return func() error {
		view, _ := c.Lookup("shop")
		var got []string
		for _, e := range view.Candidates {
			got = append(got, e.Machine)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("it has %v, want %v", got, want)
		}
		return nil
	}
}

// judgeShop sends requests to each machine that the proxies have, backups included, until the test ends or stop
// is called. None may fail, or reach another app.
func judgeShop(t *testing.T, proxies ...*catalog.Client) (stop func()) {
	var routes []judge.Route
	for i, c := range proxies {
		var sent int
		send := func(ctx context.Context, app fleetnames.App) (judge.Machine, error) {
			view, _ := c.Lookup(string(app))
			if len(view.Candidates) == 0 {
				return judge.Machine{}, errors.New("the proxy has no machine")
			}
			sent++
			e := view.Candidates[sent%len(view.Candidates)]
			return judge.Get(ctx, net.JoinHostPort(e.Addresses[0], fmt.Sprint(e.Services[0].Port)), app)
		}
		routes = append(routes, judge.Route{Proxy: fmt.Sprint("proxy ", i), App: "shop", Send: send, Every: 20 * time.Millisecond, Serial: true})
	}
	var log judge.Log
	end := judge.Start(log.Record, routes...)
	t.Cleanup(end)
	return func() {
		end()
		t.Log(log.Results().Count())
		if err := log.Results().Check(); err != nil {
			t.Error(err)
		}
	}
}

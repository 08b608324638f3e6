package fleetbench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	dnsChanges  = 20  // a second
	maxAnswerMs = 0.2 // of CPU time
)

type dnsSize struct {
	apps     []int // the machines of each, the largest last
	duration time.Duration
}

func dnsAnswers(ctx context.Context, r *bench.Run) error {
	return dnsCost(ctx, r, dnsSize{apps: []int{10, 200, r.Scaled(20_000)}, duration: time.Second})
}

// dnsCost asks an edge for apps of several sizes, one query at a time, and then for the largest while it changes.
func dnsCost(ctx context.Context, r *bench.Run, size dnsSize) (err error) {
	f := &routedFleet{}
	if f.processes, err = start(ctx, r, real.Config{Spec: oneRegion(1), NoCanary: true}); err != nil {
		return err
	}
	for app, machines := range size.apps {
		if err := f.publishAll(ctx, "iad", machines, func(n int) *regionv1.Machine { return dnsMachine(app, n) }); err != nil {
			return err
		}
	}
	f.edge, err = realproxy.Start(ctx, realproxy.Config{
		Fleet: f.Fleet, Binary: f.binary, Dir: filepath.Join(f.Dir(), "host"), Home: "iad",
		Change: func(e *config.Edge) { e.DNS.Rate = 1 << 30 },
	})
	if err != nil {
		return err
	}
	defer f.edge.Close()
	for app, machines := range size.apps {
		if err := await(ctx, "the first answer", func() error { return f.ask(ctx, app, dns.TypeA, 0, new(float64)) }); err != nil {
			return err
		}
		for _, qtype := range []uint16{dns.TypeA, dns.TypeSRV} {
			var answers float64
			cpu, _, err := cpuDuring([]int{f.edge.EdgePID()}, func() error { return f.ask(ctx, app, qtype, size.duration, &answers) })
			if err != nil {
				return err
			}
			r.Count(fmt.Sprintf("CPU time of one %s answer, %d machines", dns.Type(qtype), machines), 1000*cpu[0]/answers, "ms", bench.AtMost(maxAnswerMs))
		}
	}
	return f.askDuringChanges(ctx, r, size)
}

func dnsMachine(app, n int) *regionv1.Machine { return served(appName(app), int64(1+app<<20+n)) }

// askDuringChanges counts all CPU time of the edge for the answers, also that of the changes.
func (f *routedFleet) askDuringChanges(ctx context.Context, r *bench.Run, size dnsSize) error {
	app := len(size.apps) - 1
	daemon := f.Daemon(f.Plan().In("iad")[0])
	load := openloop.Config{Rate: dnsChanges, Duration: 3 * size.duration}
	var answers float64
	cpu, _, err := cpuDuring([]int{f.edge.EdgePID()}, func() error {
		var g errgroup.Group
		g.Go(func() error { return f.ask(ctx, app, dns.TypeA, load.Duration, &answers) })
		_, err := offer(ctx, load, func(ctx context.Context, i uint64, _ time.Time) error {
			return publish(ctx, daemon, dnsMachine(app, size.apps[app]+int(i)))
		})
		return errors.Join(err, g.Wait())
	})
	if err != nil {
		return err
	}
	name := fmt.Sprintf("CPU time of one A answer, %d machines and %d changes a second", size.apps[app], dnsChanges)
	r.Count(name, 1000*cpu[0]/answers, "ms", bench.AtMost(maxAnswerMs))
	return nil
}

// ask sends one query after another over UDP for some time, and at least one. It counts them in answers.
func (f *routedFleet) ask(ctx context.Context, app int, qtype uint16, d time.Duration, answers *float64) error {
	const size, answerCount = 1232, 6 // the latter is an offset in the header
	query, err := new(dns.Msg).SetQuestion(appName(app)+".firebreak.internal.", qtype).SetEdns0(size, false).Pack()
	if err != nil {
		return err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "udp", f.edge.DNS)
	if err != nil {
		return err
	}
	defer conn.Close()
	end := time.Now().Add(d)
	if err := conn.SetDeadline(end.Add(timeout)); err != nil {
		return err
	}
	reply := make([]byte, size)
	for more := true; more; more = time.Now().Before(end) {
		if _, err := conn.Write(query); err != nil {
			return err
		}
		if _, err := conn.Read(reply); err != nil || binary.BigEndian.Uint16(reply[answerCount:]) == 0 {
			return errors.Join(fmt.Errorf("DNS has no record of %s", appName(app)), err)
		}
		*answers++
	}
	return nil
}

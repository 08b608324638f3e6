//go:build integration

package homefirst

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// The limits of the long form.
const (
	maxDeployDelay = time.Second     // beyond the proxy's usual time
	maxTakeover    = 2 * time.Second // from the moment at which b knows
)

func TestAccidentsAbroadHurtNoRequestAtHome(t *testing.T) {
	play(newWorld(t, false, allKinds...), io.Discard, failovers, accidents)
}

// play plays the failovers first, because the last accidents leave the fleet recovering.
func play(w *world, table io.Writer, failovers []failover, accidents []accident) {
	fmt.Fprint(table, "\tverdict\trequests\tfailed\tabroad\twrong app\t")
	for _, f := range w.fronts {
		fmt.Fprint(table, f.name, "\t")
	}
	fmt.Fprintln(table, "observed")
	w.deploy(w, func(judge.Result) {})
	w.each(w.fronts, time.Now(), func(f front) error { return probe(f.route(f.deployed), 30, servedAtHome) })
	var usual []time.Duration
	if w.long {
		o := w.usualDeploy()
		usual = o.times
		o.print(table, w.t, "usual deploy")
	}
	run := func(name string, scenario func(*world) outcome) {
		w.subtest(name, func(during *world) {
			o := outcome{times: make([]time.Duration, len(w.fronts))}
			defer func() { o.print(table, during.t, name) }()
			o = scenario(during)
		})
	}
	for _, f := range failovers {
		run(f.name, f.play)
	}
	for _, a := range accidents {
		run(a.name, func(during *world) outcome { return w.contain(during, a, usual) })
	}
}

// outcome is a row of the table.
type outcome struct {
	counts   judge.Counts
	times    []time.Duration // for each proxy: its slowest deploy, or its takeover
	observed string
}

func (o outcome) print(table io.Writer, t *testing.T, name string) {
	verdict := "ok"
	if t.Failed() {
		verdict = "FAILED"
	}
	fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\t%d\t", name, verdict, o.counts.Requests, o.counts.Failed, o.counts.LeftRegion, o.counts.WrongApp)
	for _, took := range o.times {
		fmt.Fprintf(table, "%.2f s\t", took.Seconds())
	}
	fmt.Fprintln(table, o.observed)
}

// pause spaces the deploys of the long form, so that none waits for the previous one.
func (w *world) pause() { harness.Check(w.t, backoff.Wait(w.t.Context(), time.Second)) }

// usualDeploy measures deploys under traffic, without an accident.
func (w *world) usualDeploy() outcome {
	const deploys = 5
	tr := w.startTraffic(w.fronts, "web", "api")
	samples := make([][]time.Duration, len(w.fronts))
	for range deploys {
		w.pause()
		for i, took := range w.deploy(w, tr.Record) {
			samples[i] = append(samples[i], took)
		}
	}
	o := outcome{counts: w.finish(tr, servedAtHome), observed: "the median; accidents show their slowest deploy, failovers their takeover"}
	for _, times := range samples {
		slices.Sort(times)
		o.times = append(o.times, times[deploys/2])
	}
	return o
}

// contain plays an accident under traffic. b deploys once the accident has shown its effect. In the
// long form, b also deploys right after the cause, and several times later.
func (w *world) contain(during *world, a accident, usual []time.Duration) outcome {
	o := outcome{times: make([]time.Duration, len(w.fronts))}
	tr := during.startTraffic(w.fronts, "web", "api")
	deploy := func() {
		times := w.deploy(during, tr.Record)
		if testing.Verbose() {
			during.t.Log("deploy:", times)
		}
		for i, took := range times {
			o.times[i] = max(o.times[i], took)
		}
	}
	awaitEffect := a.cause(during)
	if w.long {
		deploy()
		during.pause()
	}
	o.observed = awaitEffect()
	deploy()
	for i := 0; w.long && i < 3; i++ {
		during.pause()
		deploy()
	}
	during.burst(tr, w.fronts, "web", "api")
	o.counts = during.finish(tr, servedAtHome)
	for i := range usual {
		if o.times[i] > usual[i]+maxDeployDelay {
			during.t.Errorf("a deploy reached %s after %v, and usually after %v", w.fronts[i].name, o.times[i], usual[i])
		}
	}
	return o
}

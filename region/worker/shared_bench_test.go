package worker_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	"github.com/firebreak-dev/firebreak/region/worker"
)

func BenchmarkOneChangeAmong5000Pods(b *testing.B) {
	var pods []worker.Machine
	for i := range 5000 {
		m := web(fmt.Sprint("shop.web.web-7b5cf6ddfd-", i), 8080)
		m.Addresses = []string{fmt.Sprintf("10.0.%d.%d", i/250, 1+i%250)}
		m.Health = worker.Passing
		pods = append(pods, m)
	}
	pods[0].Health = worker.Failing
	pods[0].State = worker.Started
	pods[0].NoLastResort = true // like every pod that is not ready
	cluster := (&source{name: "pods"}).set(pods...)
	s := cluster.shared()
	s.Watch = nil
	d, _ := run(b, worker.Config{Node: nodetest.New(), Sources: []worker.Source{s}})
	sync := func() {
		if err := d.Sync(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	sync()
	b.ReportAllocs()
	for i := 1; b.Loop(); i++ {
		pods = slices.Clone(pods)
		pods[i%len(pods)].Image = fmt.Sprint(i)
		cluster.set(pods...)
		sync()
	}
}

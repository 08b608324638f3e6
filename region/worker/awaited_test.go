package worker_test

import (
	"net"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	"github.com/firebreak-dev/firebreak/region/worker"
)

func TestAMachineStartsOnceItsAwaitedServiceListens(t *testing.T) {
	t.Parallel()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	m := web("a", listener.Addr().(*net.TCPAddr).Port)
	m.AwaitedService = "http"
	from := (&source{name: "test"}).set(m)
	verified := from.Source()
	verified.Verify = true
	node := nodetest.New()
	cfg := worker.Config{Node: node, Sources: []worker.Source{verified}}
	await := func(want string) {
		t.Helper()
		fleettest.Eventually(t, want, func() bool { return describe(node.Rows()) == want })
	}
	sync := func(d *worker.Daemon, want string) {
		t.Helper()
		if err := d.Sync(t.Context()); err != nil || describe(node.Rows()) != want {
			t.Fatalf("the node has %q, want %q: %v", describe(node.Rows()), want, err)
		}
	}

	// Docker's proxy accepts for a program that does not listen yet, and then closes.
	listens := make(chan struct{})
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			select {
			case <-listens:
				_, _ = conn.Write([]byte("hello"))
			default:
			}
			conn.Close()
		}
	}()
	d, stop := run(t, cfg)
	sync(d, "a starting")
	close(listens)
	await("a started")

	// Neither a new name nor a new daemon makes it wait again.
	listener.Close()
	m.ID = "b"
	from.set(m)
	sync(d, "b started")
	stop()
	d, _ = run(t, cfg)
	sync(d, "b started")

	m.Boot = "again"
	from.set(m)
	sync(d, "b starting")
}

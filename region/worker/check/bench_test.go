package check

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/firebreak-dev/firebreak/internal/testkit/testmain"
)

const serverVariable = "FIREBREAK_TEST_CHECKED_SERVER"

// TestMain also is the server of the benchmark, whose time must not count.
func TestMain(m *testing.M) {
	testmain.UseSystemTools()
	if os.Getenv(serverVariable) == "" {
		os.Exit(m.Run())
	}
	lis, err := net.FileListener(os.NewFile(3, "listener"))
	if err != nil {
		panic(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	switch server.Listener = lis; Kind(os.Getenv(serverVariable)) {
	case GRPC:
		server := grpc.NewServer()
		healthv1.RegisterHealthServer(server, health.NewServer())
		go func() { panic(server.Serve(lis)) }()
	case HTTPS:
		server.StartTLS()
	default:
		server.Start()
	}
	_, _ = os.Stdin.Read(make([]byte, 1)) // until the benchmark ends
}

// startServer starts a process that passes checks of one kind.
func startServer(b *testing.B, kind Kind) netip.AddrPort {
	lis, target := listen(b)
	file, err := lis.(*net.TCPListener).File()
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	server := exec.CommandContext(b.Context(), os.Args[0])
	server.Env, server.ExtraFiles = append(os.Environ(), serverVariable+"="+string(kind)), []*os.File{file}
	if _, err := server.StdinPipe(); err != nil {
		b.Fatal(err)
	}
	if err := server.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = server.Wait() })
	return target
}

// BenchmarkThousandMachines reports the processor time of this process while it checks 1,000
// machines every 5 s. One iteration is one interval: run it with -benchtime 4x.
func BenchmarkThousandMachines(b *testing.B) {
	for _, kind := range []Kind{HTTP, TCP, GRPC, HTTPS} {
		b.Run("kind="+string(kind), func(b *testing.B) {
			c := Check{Kind: kind, Timeout: time.Minute}.withDefaults() // one busy server plays all machines
			target := startServer(b, kind)
			var checks, changes atomic.Int64
			var all sync.WaitGroup
			b.Cleanup(all.Wait)
			ask := newProbe(c, target)
			counted := func(ctx context.Context) (Result, bool) { checks.Add(1); return ask(ctx) }
			was, _ := ask(b.Context())
			for range 1000 {
				all.Go(func() { follow(b.Context(), c, counted, was, func(Result) { changes.Add(1) }) })
			}
			b.ReportAllocs()
			before := processorTime()
			for b.Loop() {
				<-time.After(c.Interval)
			}
			used := processorTime() - before
			if was.Status != Passing || changes.Load() > 0 {
				b.Fatalf("first result %+v, and %d changes", was, changes.Load())
			}
			b.ReportMetric(float64(used.Microseconds())/float64(checks.Load()), "µs/check")
			b.ReportMetric(100*used.Seconds()/b.Elapsed().Seconds(), "%core")
		})
	}
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for a wrong argument
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

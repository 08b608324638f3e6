package check

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
)

func listen(t testing.TB) (net.Listener, netip.AddrPort) {
	lis, err := net.Listen("tcp", loopback.Host()+":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lis.Close() })
	return lis, netip.MustParseAddrPort(lis.Addr().String())
}

// serve answers each connection by a function, once its first bytes have come.
func serve(t *testing.T, answer func(net.Conn)) netip.AddrPort {
	lis, target := listen(t)
	go func() {
		for conn, err := lis.Accept(); err == nil; conn, err = lis.Accept() {
			_, _ = conn.Read(make([]byte, 16<<10))
			answer(conn)
			conn.Close()
		}
	}()
	return target
}

func expect(t *testing.T, c Check, target netip.AddrPort, status Status, summary string) Result {
	t.Helper()
	if c.Timeout == 0 {
		c.Timeout = time.Minute
	}
	r, _ := newProbe(c, target)(t.Context())
	if r.Status != status || r.Summary != summary {
		t.Errorf("%+v: %+v, want status %d and %q", c, r, status, summary)
	}
	return r
}

func TestHTTPJudgesTheStatusAndFollowsNoRedirect(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(r.URL.Query().Get("code"))
		if r.Host != "shop.example.com" || r.TLS != nil && r.TLS.ServerName != r.Host {
			code = http.StatusMisdirectedRequest
		}
		w.Header().Set("Location", "/?code=500")
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(code)
	})
	servers := map[Kind]*httptest.Server{HTTP: httptest.NewServer(handler), HTTPS: httptest.NewTLSServer(handler)}
	for kind, s := range servers {
		defer s.Close()
		for _, want := range []struct {
			listed, code string
			status       Status
			remark       string
		}{
			{"", "200", Passing, ""}, {"", "302", Passing, ", a redirect"}, {"", "429", Warning, ""}, {"", "400", Failing, ""},
			{"200", "204", Failing, ""}, {"200-299", "303", Failing, ""}, {"200-299,301", "301", Passing, ""},
			{"200-299", "299", Passing, ""}, {"200", "429", Warning, ""}, {"401,429", "429", Passing, ""},
		} {
			c := Check{Kind: kind, Path: "/?code=" + want.code, Host: "shop.example.com", Status: want.listed}
			expect(t, c, netip.MustParseAddrPort(s.Listener.Addr().String()), want.status, "HTTP "+want.code+want.remark)
		}
	}
}

func TestSummariesOfBadAnswersNameNoPort(t *testing.T) {
	says := func(text string) netip.AddrPort { return serve(t, func(c net.Conn) { _, _ = io.WriteString(c, text) }) }
	expect(t, Check{Kind: HTTP}, says(""), Failing, "connection closed without an answer")
	expect(t, Check{Kind: HTTP}, says("HTTP/1.1 503 Service Unavailable\n"), Failing, "HTTP 503")
	expect(t, Check{Kind: HTTP}, says("-ERR\r\n"), Failing, "the answer is not HTTP")
	expect(t, Check{Kind: HTTPS}, says("HTTP/1.1 400 Bad Request\r\n\r\n"), Failing, "the answer is not TLS")
	expect(t, Check{Kind: GRPC}, says("HTTP/1.1 400 Bad Request\r\n\r\n"), Failing, "the answer is not gRPC")
	endless := serve(t, func(c net.Conn) {
		for err := error(nil); err == nil; {
			_, err = io.WriteString(c, "HTTP/1.1 100 Continue\r\n\r\n")
		}
	})
	expect(t, Check{Kind: GRPC}, says(""), Failing, "connection closed without an answer")
	expect(t, Check{Kind: HTTP}, endless, Failing, "the answer is not HTTP")

	lis, silent := listen(t)
	expect(t, Check{Kind: TCP}, silent, Passing, "connected")
	for _, kind := range []Kind{HTTP, HTTPS, GRPC} {
		expect(t, Check{Kind: kind, Timeout: 20 * time.Millisecond}, silent, Failing, "no answer in 20ms")
	}
	lis.Close()
	for _, kind := range []Kind{HTTP, HTTPS, GRPC, TCP} {
		expect(t, Check{Kind: kind}, silent, Failing, "connection refused")
	}
}

func TestHTTPLetsTheServerFinishItsAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		go func() {
			_, _ = theirs.Read(make([]byte, 1<<10))
			for _, part := range []string{"HTTP/1.0 200 OK\r\n\r\n", "the body"} {
				if _, err := io.WriteString(theirs, part); err != nil {
					t.Error(err)
				}
			}
		}() // it ignores Connection: close
		if code, err := exchange(ours, newRequest(Check{}, documentation)); code != http.StatusOK {
			t.Errorf("%d, %v", code, err)
		}
		ours.Close()
		synctest.Wait()
	})
}

func TestFollowEndsInTheMiddleOfACheck(t *testing.T) {
	for _, kind := range []Kind{HTTP, HTTPS, GRPC} {
		ctx, cancel := context.WithCancel(t.Context())
		target := serve(t, func(c net.Conn) { cancel(); _, _ = io.Copy(io.Discard, c) })
		Follow(ctx, Check{Kind: kind, Timeout: time.Hour}, target, Result{}, func(r Result) { t.Error(r) })
	}
}

func TestGRPCAsksTheHealthService(t *testing.T) {
	lis, target := listen(t)
	server, states := grpc.NewServer(), health.NewServer()
	healthv1.RegisterHealthServer(server, states)
	states.SetServingStatus("shop.Cart", healthv1.HealthCheckResponse_NOT_SERVING)
	go func() { _ = server.Serve(lis) }()
	defer server.Stop()
	expect(t, Check{Kind: GRPC}, target, Passing, "gRPC SERVING")
	expect(t, Check{Kind: GRPC, Path: "shop.Cart"}, target, Failing, "gRPC NOT_SERVING")
	expect(t, Check{Kind: GRPC, Path: "shop.Other"}, target, Failing, "gRPC NotFound")
}

func TestGRPCNamesItselfAndReadsLittle(t *testing.T) {
	lis, target := listen(t)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		var request healthv1.HealthCheckRequest
		if err := stream.RecvMsg(&request); err != nil {
			return err
		}
		if request.GetService() == "large" {
			return status.Error(codes.Internal, strings.Repeat("~", 2*maxResponse))
		}
		md, _ := metadata.FromIncomingContext(stream.Context())
		return status.Error(codes.Unavailable, md.Get(":authority")[0]+" "+md.Get("user-agent")[0])
	}))
	go func() { _ = server.Serve(lis) }()
	defer server.Stop()
	r := expect(t, Check{Kind: GRPC}, target, Failing, "gRPC Unavailable")
	if want := target.String() + " " + userAgent; !strings.HasPrefix(r.Output, want) {
		t.Errorf("output %q, want %q", r.Output, want)
	}
	expect(t, Check{Kind: GRPC, Path: "large"}, target, Failing, "the answer is not gRPC")

	const settings, ignored = "\x00\x00\x00\x04\x00\x00\x00\x00\x00", "\x00\x00\x00\x04\x01\x00\x00\x00\x00"
	endless := serve(t, func(c net.Conn) {
		for _, err := io.WriteString(c, settings); err == nil; {
			_, err = io.WriteString(c, strings.Repeat(ignored, 1000))
		}
	})
	expect(t, Check{Kind: GRPC}, endless, Failing, "the answer is not gRPC")
}

func TestALackOfFileDescriptorsIsOurFault(t *testing.T) {
	_, target := listen(t)
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) }()
	for _, kind := range []Kind{HTTP, HTTPS, GRPC, TCP} {
		if r, ours := newProbe(Check{Kind: kind, Timeout: time.Minute}, target)(t.Context()); !ours {
			t.Errorf("%s: %+v counts against the machine", kind, r)
		}
	}
}

var documentation = netip.MustParseAddrPort("192.0.2.1:80") // no command connects to it

func TestCommandGivesItsExitCodeAndTheStartOfItsOutput(t *testing.T) {
	t.Setenv("TOKEN", "secret")
	for _, c := range []struct {
		command string
		want    Result
	}{
		{"echo $MACHINE_ADDRESS $MACHINE_PORT $TOKEN", Result{Passing, "exit status 0", "192.0.2.1 80"}},
		{`printf 'a\033b\377' >&2; exit 1`, Result{Failing, "exit status 1", "a b?"}},
		{"printf %0100000d 0; exit 2", Result{Failing, "exit status 2", strings.Repeat("0", maxOutput)}},
		{"kill -9 $$", Result{Failing, "signal: killed", ""}},
	} {
		r := expect(t, Check{Kind: Command, Command: c.command}, documentation, c.want.Status, c.want.Summary)
		if r.Output != c.want.Output {
			t.Errorf("%s: output %q, want %q", c.command, r.Output, c.want.Output)
		}
	}
	slow := Check{Kind: Command, Command: "sleep 3600", Timeout: minTimeout}
	expect(t, slow, documentation, Failing, "no answer in 10ms")
}

func TestCommandLeavesNoChildBehind(t *testing.T) {
	for _, end := range []string{"wait", "exit"} {
		fifo := filepath.Join(t.TempDir(), "fifo")
		if err := syscall.Mkfifo(fifo, 0o600); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		c := Check{Kind: Command, Command: "exec 3>" + fifo + "; sleep 3600 & echo >&3; " + end, Timeout: time.Hour}
		go newProbe(c, documentation)(ctx)
		held, err := os.Open(fifo)
		if err != nil {
			t.Fatal(err)
		}
		if _, _ = held.Read(make([]byte, 1)); end == "wait" {
			cancel()
		}
		_, _ = io.ReadAll(held) // returns once the child has ended
		held.Close()
		cancel()
	}
}

func TestCommandsWaitForAFreeSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		ask := queued(make(chan struct{}, 2), func(ctx context.Context) (Result, bool) {
			running.Add(1)
			time.Sleep(time.Second)
			return Result{}, false
		})
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() { ask(t.Context()) })
		}
		synctest.Wait()
		first := running.Load()
		all.Wait()
		if first != 2 || running.Load() != 3 {
			t.Errorf("%d ran at once and %d in all, want 2 and 3", first, running.Load())
		}
	})
}

func FuzzReadStatus(f *testing.F) {
	f.Add("HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.0 200\r\n")
	f.Add("HTTP/1.1 +20 OK")
	f.Fuzz(func(t *testing.T, answer string) {
		code, err := readStatus(bufio.NewReader(strings.NewReader(answer)))
		if err == nil && (code < 101 || code > 999 || !strings.Contains(answer, " "+strconv.Itoa(code))) {
			t.Errorf("status %d", code)
		}
	})
}

package proxycount

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

// recorder notes each count as "APP ADDRESS REQUESTS ERRORS".
type recorder struct {
	t   testing.TB
	got []string
}

// config knows the names "pool" and "machine" of the app web.
func (r *recorder) config() Config {
	targets := map[string]Target{"pool": {App: "web"}, "machine": {App: "web", Machine: netip.MustParseAddrPort("10.0.0.1:80")}}
	return Config{
		Key: "KEY",
		Lookup: func(name string) (Target, bool) {
			target, known := targets[name]
			return target, known
		},
		Count: func(app string, at netip.AddrPort, requests, errors uint64) {
			if app != "web" {
				r.t.Errorf("counted the app %q", app)
			}
			r.got = append(r.got, strings.Replace(fmt.Sprint(at, requests, errors), "invalid AddrPort", "none", 1))
		},
	}
}

// expect checks the counts since the last call.
func (r *recorder) expect(about string, want ...string) {
	r.t.Helper()
	if diff := cmp.Diff(want, r.got); diff != "" {
		r.t.Errorf("%s (-want +got):\n%s", about, diff)
	}
	r.got = nil
}

const syslogHead = "<190>Jan 10 05:00:00 nginx: "

var nginxLines = map[string][]string{
	"|KEY|pool|200|10.0.0.1:80|200":  {"10.0.0.1:80 1 0"},
	"|KEY|pool|404|[fd00::1]:80|404": {"[fd00::1]:80 1 0"},
	"|KEY|pool|499|10.0.0.1:80|-":    {"10.0.0.1:80 1 1"},
	"|KEY|pool|503|-|-":              {"none 1 1"},
	"|KEY|pool|502|0.shop|502":       {"none 1 1"},
	"|KEY|pool|401|-|-":              nil,
	"|KEY|other|200|10.0.0.1:80|200": nil,
	"|FAKE|pool|500|10.0.0.1:80|500": nil,
	"||pool|500|10.0.0.1:80|500":     nil,

	"|KEY|pool|200|10.0.0.1:80, 10.0.0.2:80 : 10.0.0.3:80|502, 504 : 200": {"10.0.0.1:80 1 1", "10.0.0.2:80 1 1", "10.0.0.3:80 1 0"},
}

func TestNginxLinesCountEachTry(t *testing.T) {
	r := &recorder{t: t}
	for text, want := range nginxLines {
		(&logSource{cfg: r.config()}).count(parseNginx([]byte(syslogHead + text)))
		r.expect(text, want...)
	}
}

const caddyHead = `{"firebreak_key":"KEY","firebreak_pool":"Pool",`

var caddyLines = map[string][]string{
	`"status":200,"firebreak_first":"10.0.0.1:80"}`:                          {"10.0.0.1:80 1 0"},
	`"status":0,"firebreak_first":"10.0.0.1:80"}`:                            {"10.0.0.1:80 1 1"},
	`"status":200,"firebreak_choice":"a/10.0.0.1:80"}`:                       {"10.0.0.1:80 1 0"},
	`"status":200,"firebreak_first":null,"firebreak_last":"10.0.0.2:80"}`:    {"10.0.0.2:80 1 0"},
	`"status":200,"firebreak_first":"[::1]:80","firebreak_last":"[::2]:80"}`: {"[::1]:80 1 1", "[::2]:80 1 0"},
	`"status":500,"firebreak_first":"10-0-0-1._ip.firebreak.internal.:80"}`:  {"10.0.0.1:80 1 1"},
	`"status":503,"firebreak_first":"none._ip.firebreak.internal.:1"}`:       {"none 1 1"},
	`"status":503}`: {"none 1 1"},
	`"status":401}`: nil,
	`"status":503`:  nil,
}

func TestCaddyLinesCountTheFirstAndTheLastTry(t *testing.T) {
	r := &recorder{t: t}
	for text, want := range caddyLines {
		(&logSource{cfg: r.config()}).count(parseCaddy([]byte(caddyHead + text)))
		r.expect(text, want...)
	}
}

func TestABusyPortNamesItsRemedy(t *testing.T) {
	busy, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	if _, err := Open(Config{Kind: "nginx", Address: busy.LocalAddr().String()}); err == nil || !strings.Contains(err.Error(), "a free port") {
		t.Errorf("got %v", err)
	}
	s, err := Open(Config{Kind: "nginx", Address: "127.0.0.1:0"})
	if err != nil || s.Err() != nil || s.Close() != nil {
		t.Errorf("with a free port: %v", err)
	}
}

func TestASocketPassesOnEachDatagram(t *testing.T) {
	socket, err := listenUDP("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	bound, err := unix.Getsockname(int(socket))
	if err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprint("127.0.0.1:", bound.(*unix.SockaddrInet4).Port)
	sender, err := net.Dial("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()

	ctx, stop := context.WithCancel(t.Context())
	got := make(chan string, 1) // a socket that is shut down may read as empty once
	var receiving sync.WaitGroup
	receiving.Go(func() { socket.receive(ctx, func(text []byte) { got <- string(text) }) })
	for _, batch := range [][]string{{"one"}, {"two", "", "three"}} {
		for _, text := range batch {
			if _, err := sender.Write([]byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		for _, want := range batch {
			if text := <-got; text != want {
				t.Errorf("got %q, want %q", text, want)
			}
		}
	}
	stop()
	receiving.Wait()
}

// endsOnceAsked ends just after it has first said that it has not.
type endsOnceAsked struct {
	context.Context
	end context.CancelFunc
}

func (c endsOnceAsked) Err() error {
	defer c.end()
	return c.Context.Err()
}

func TestASocketWithoutDatagramsCanBeStopped(t *testing.T) {
	socket, err := listenUDP("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	socket.receive(endsOnceAsked{ctx, end}, func(text []byte) {
		if len(text) > 0 {
			t.Errorf("got %q", text)
		}
	})
	if ctx.Err() == nil {
		t.Error("it has returned before it was stopped")
	}
}

func FuzzALineCountsOnlyWithTheKey(f *testing.F) {
	for text := range nginxLines {
		f.Add(syslogHead + text)
	}
	for text := range caddyLines {
		f.Add(caddyHead + text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r := &recorder{t: t}
		s := &logSource{cfg: r.config()}
		s.count(parseNginx([]byte(text)))
		s.count(parseCaddy([]byte(text)))
		hasKey := strings.Contains(text, "KEY") || strings.Contains(text, `\u`)
		if len(r.got) > len(text) || (len(r.got) > 0 && !hasKey) {
			t.Errorf("counted %q", r.got)
		}
	})
}

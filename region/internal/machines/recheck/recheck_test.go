package recheck

import (
	"context"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

func TestACheckSurvivesItsRowUnlessItMayHoldASecret(t *testing.T) {
	whole := check.Check{
		Kind: check.HTTPS, Path: "/a:b", Service: "my admin", Host: "shop.example.com", Status: "200-299,301",
		Interval: time.Second, Timeout: 50 * time.Millisecond, Passes: 3, Failures: 4,
	}
	for _, c := range []check.Check{whole, {Kind: check.TCP}, {Kind: check.GRPC, Path: "pkg.Service"}} {
		if got := Decode(Encode(c)); got != c {
			t.Errorf("%+v becomes %q, and then %+v", c, Encode(c), got)
		}
	}
	for _, c := range []check.Check{
		{}, {Kind: check.Command, Command: "true"}, {Kind: check.HTTP, Path: "/?token=x"}, {Kind: check.HTTP, Header: "Authorization: x\n"},
	} {
		if text := Encode(c); text != "" {
			t.Errorf("%+v becomes %q", c, text)
		}
	}
	for _, text := range []string{"", "command:true", "tcp command=true", "http:/ body=ok", "tcp interval=1ns", "tcp passes=%"} {
		if got := Decode(text); got != (check.Check{}) {
			t.Errorf("%q becomes %+v", text, got)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("https:/healthz service=a+b host=example.com status=200%2C301 interval=1s timeout=1s passes=2 failures=3")
	f.Fuzz(func(t *testing.T, text string) {
		c := Decode(text)
		if c.Validate() != nil || c.Command != "" || Encode(c) != "" && Decode(Encode(c)) != c {
			t.Errorf("%q becomes %+v", text, c)
		}
	})
}

func TestOnlyARefusalIsEvidence(t *testing.T) {
	answers := map[byte]error{'o': nil, 'r': syscall.ECONNREFUSED, 't': os.ErrDeadlineExceeded, 'u': syscall.EHOSTUNREACH}
	for _, c := range []struct {
		ports []string // the answers of each port; the last one repeats
		want  string
	}{
		{nil, "never"},
		{[]string{"r"}, "later"},
		{[]string{"rro"}, "at once"},
		{[]string{"oooro"}, "at once"},
		{[]string{"otutu"}, "never"},
		{[]string{"r", "o"}, "never"}, // a port that is exposed and unused
		{[]string{"r", "t"}, "never"},
		{[]string{"r", "r"}, "later"},
		{[]string{"oo", "or"}, "at once"}, // another program has the first port by now
	} {
		synctest.Test(t, func(t *testing.T) {
			var sockets []netip.AddrPort
			for i := range c.ports {
				sockets = append(sockets, netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i)))
			}
			asked := make([]int, len(sockets))
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			closed := waitClosed(ctx, sockets, closedGrace, func(_ context.Context, s netip.AddrPort) error {
				script := c.ports[s.Port()]
				asked[s.Port()]++
				return answers[script[min(asked[s.Port()], len(script))-1]]
			})
			got := "never"
			if closed && time.Since(began) < time.Second {
				got = "at once"
			} else if closed && time.Since(began) >= closedGrace {
				got = "later"
			}
			if got != c.want {
				t.Errorf("%q: it ends %s, want %s", c.ports, got, c.want)
			}
		})
	}
}

func TestARealPortIsSeenToClose(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	row := &regionv1.Machine{Addresses: []string{"127.0.0.1"}, Services: []*regionv1.Service{
		{Port: 1, Protocol: "udp"}, {Port: uint32(l.Addr().(*net.TCPAddr).Port)},
	}}
	wasOpen := false
	closed := waitClosed(t.Context(), tcpSockets(row), closedGrace, func(ctx context.Context, s netip.AddrPort) error {
		err := connect(ctx, s)
		if err == nil {
			wasOpen = true
			_ = l.Close()
		}
		return err
	})
	if !wasOpen || !closed {
		t.Errorf("seen open: %v; seen to close: %v", wasOpen, closed)
	}
}

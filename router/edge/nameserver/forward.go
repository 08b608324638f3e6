package nameserver

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/singleflight"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

const (
	maxForwarded  = maxWaiting / 2 // queries at once, which leaves room for those about apps; further ones get SERVFAIL
	maxUpstreams  = 3              // as in glibc and musl
	maxResolvConf = 1 << 20        // bytes
	rereadEvery   = time.Second
	askNextAfter  = 700 * time.Millisecond // without an answer from a server
	askWithin     = 3 * time.Second        // resolvers give up after 5 s
)

// forwarder passes queries on to the host's name servers. It has no cache. Safe for concurrent use.
type forwarder struct {
	path string         // of resolv.conf
	port uint16         // of the servers in it
	self netip.AddrPort // is never asked
	log  *slog.Logger

	upstreams atomic.Pointer[upstreams]
	waiting   atomic.Int32
	// Equal queries share one answer. That also ends a loop through a server that forwards to this one.
	flights singleflight.Group
}

type upstreams struct {
	servers []netip.AddrPort
	readAt  time.Time
}

// answer fills in the reply. ctx must have a deadline.
func (f *forwarder) answer(ctx context.Context, x *exchange) {
	defer f.waiting.Add(-1)
	if f.waiting.Add(1) > maxForwarded {
		x.fail(dns.RcodeServerFailure)
		return
	}
	dnssec := x.opt != nil && x.opt.Do()
	query := new(dns.Msg).SetQuestion(strings.ToLower(x.reply.Question[0].Name), x.reply.Question[0].Qtype).SetEdns0(maxDatagram, dnssec)
	query.CheckingDisabled = x.reply.CheckingDisabled
	key := fmt.Sprint(query.Question[0], dnssec, query.CheckingDisabled)
	shared, _, _ := f.flights.Do(key, func() (any, error) { return askInTurn(ctx, f.servers(time.Now()), query), nil })
	reply := shared.(*dns.Msg)
	if reply == nil {
		x.fail(dns.RcodeServerFailure)
		return
	}
	reply = reply.Copy()
	x.reply.Rcode = reply.Rcode
	x.reply.AuthenticatedData = reply.AuthenticatedData
	x.reply.Answer = reply.Answer
	x.reply.Ns = reply.Ns
	x.reply.Extra = slices.DeleteFunc(reply.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
}

// askInTurn returns the first answer of some servers, or nil. It asks the next server when one fails
// or is slow, and still accepts the slow one's answer.
func askInTurn(ctx context.Context, servers []netip.AddrPort, query *dns.Msg) *dns.Msg {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	servers = slices.Concat(servers, servers) // a datagram may be lost
	replies := make(chan *dns.Msg, len(servers))
	for asked, failed := 0, 0; failed < len(servers); {
		if asked < len(servers) {
			server := servers[asked]
			asking.Go(func() { replies <- ask(ctx, server, query.Copy()) })
			asked++
		}
		select {
		case reply := <-replies:
			if reply != nil {
				return reply
			}
			failed++
		case <-time.After(askNextAfter):
		}
	}
	return nil
}

// ask returns the whole answer of one server, or nil if the server fails.
func ask(ctx context.Context, server netip.AddrPort, query *dns.Msg) *dns.Msg {
	reply, err := roundTrip(ctx, "udp", server, query)
	if err == nil && reply.Rcode == dns.RcodeFormatError {
		query.Extra = nil // the server knows no EDNS
		reply, err = roundTrip(ctx, "udp", server, query)
	}
	if reply != nil && (reply.Truncated || err != nil) {
		reply, err = roundTrip(ctx, "tcp", server, query)
	}
	if err != nil || !reply.Response || len(reply.Question) != 1 || !strings.EqualFold(reply.Question[0].String(), query.Question[0].String()) {
		return nil
	}
	if reply.Rcode != dns.RcodeSuccess && reply.Rcode != dns.RcodeNameError {
		return nil
	}
	return reply
}

func roundTrip(ctx context.Context, network string, server netip.AddrPort, query *dns.Msg) (*dns.Msg, error) {
	client := dns.Client{Net: network, Timeout: askWithin}
	conn, err := client.DialContext(ctx, server.String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	reply, _, err := client.ExchangeWithConnContext(ctx, query, conn)
	return reply, err
}

// servers returns the host's name servers. While the file names none, as when it is being written,
// the last ones stay.
func (f *forwarder) servers(now time.Time) []netip.AddrPort {
	last := f.upstreams.Load()
	if last != nil && now.Sub(last.readAt) < rereadEvery {
		return last.servers
	}
	text, err := statefile.Read(f.path, maxResolvConf)
	servers := f.parse(string(text))
	switch {
	case len(servers) > 0:
	case last != nil:
		servers = last.servers
	default:
		f.log.Warn("containers can resolve only apps: add a nameserver other than this edge to the file", "path", f.path, "err", err)
	}
	f.upstreams.Store(&upstreams{servers: servers, readAt: now})
	return servers
}

// parse returns the servers in the text of a resolv.conf.
func (f *forwarder) parse(text string) (servers []netip.AddrPort) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != "nameserver" {
			continue
		}
		addr, err := netip.ParseAddr(words[1])
		if server := netip.AddrPortFrom(addr.Unmap(), f.port); err == nil && server != f.self && len(servers) < maxUpstreams {
			servers = append(servers, server)
		}
	}
	return servers
}

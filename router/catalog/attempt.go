package catalog

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

// attempt is the result of sending a request to one machine.
type attempt struct {
	resp    *http.Response
	err     error
	arrived bool // the machine may have received part of the request
	reused  bool // it was sent on a connection from the pool
}

// wasStale reports whether a failed attempt may only have met a pooled connection that its machine had closed.
func (a attempt) wasStale() bool { return a.reused && !tooSlow(a.err) && !hostIsSilent(a.err) }

// try sends a request to one machine, at the first of its addresses that can be reached. With
// fresh, it uses a new connection.
func (t *Transport) try(req *http.Request, body *sharedBody, m endpoint.Target, fresh bool) (a attempt) {
	kind := t.variantFor(req, m.Service)
	kind.fresh = fresh
	for address := range endpoint.Addresses(m.Endpoint) {
		at := netip.AddrPortFrom(address, m.Addr.Port())
		a = t.send(req, body.next(), at, kind)
		if a.err == nil || req.Context().Err() != nil {
			return a
		}
		if a.arrived || tooSlow(a.err) { // the other addresses lead to the same machine
			break
		}
	}
	if silent := hostIsSilent(a.err); silent || !a.arrived && !wrongTLS(a.err) {
		t.avoid(m.Addr, silent)
	}
	return a
}

// wrongTLS reports whether a machine answered, but not with TLS for the request's host. Any
// client can cause that, so it does not count against the machine.
func wrongTLS(err error) bool {
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	return certificate || plain || rpc.IsAlert(err)
}

// hostIsSilent reports whether an error means that no packet came back from a host.
func hostIsSilent(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial" && op.Timeout() || errors.Is(err, syscall.ETIMEDOUT) || errors.Is(err, syscall.EHOSTUNREACH)
}

// tooSlow reports whether an error is a time-out for a machine's handshake or answer, and not for its host.
func tooSlow(err error) bool {
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout() && !hostIsSilent(err)
}

// notConnected reports whether an error is that of a dial.
func notConnected(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial" || errors.Is(err, syscall.ECONNREFUSED)
}

// send sends a request to one address.
func (t *Transport) send(req *http.Request, body io.ReadCloser, at netip.AddrPort, kind variant) attempt {
	var asked, connected, reused atomic.Bool
	var check reuseCheck
	out := req.WithContext(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{
		GetConn: func(string) { asked.Store(true) },
		GotConn: func(info httptrace.GotConnInfo) {
			connected.Store(true)
			reused.Store(info.Reused)
			check.start(info)
		},
	}))
	to := *req.URL
	to.Host = at.String()
	to.Scheme = "http"
	if kind.secure {
		to.Scheme = "https"
	}
	out.URL, out.Host, out.Body = &to, cmp.Or(req.Host, req.URL.Host), body
	base := t.Base
	if standard, ok := base.(*http.Transport); ok {
		base = t.variants.of(standard, kind)
		if repeatable(req) {
			forbidReplay(out)
		}
	}
	resp, err := base.RoundTrip(out)
	// After an error the check goes on: an HTTP/2 connection outlives the requests that give up on it.
	if err == nil {
		check.stop()
	} else if check.failed.Load() {
		err = fmt.Errorf("its host has not acknowledged the request: %w", syscall.ETIMEDOUT)
	}
	// A Base that does not report connections may have sent the request.
	arrived := connected.Load() || !asked.Load() && !notConnected(err)
	return attempt{resp: resp, err: err, arrived: arrived, reused: reused.Load()}
}

// forbidReplay keeps an http.Transport from repeating a request without a body by itself. It
// would do so on every pooled connection to the machine, one after the other. It repeats no
// request that has a Body, and this empty one adds nothing on the wire.
func forbidReplay(req *http.Request) {
	req.Body, req.GetBody, req.ContentLength = io.NopCloser(strings.NewReader("")), nil, 0
	req.TransferEncoding = []string{"identity"}
}

// variant says how a copy of an http.Transport differs from it.
type variant struct {
	serverName string // for TLS; the URL has the machine's address instead
	secure     bool   // it uses TLS
	h2c        bool   // it uses HTTP/2 without TLS
	fresh      bool   // it uses each connection once
}

// variantFor returns how to reach a service. For a route the service decides, and otherwise the URL.
func (t *Transport) variantFor(req *http.Request, s endpoint.Service) variant {
	switch {
	case t.byRoute && endpoint.Speaks(s) == endpoint.H2C:
		return variant{h2c: req.Header.Get("Upgrade") == ""}
	case t.byRoute && endpoint.Speaks(s) == endpoint.HTTPS, !t.byRoute && req.URL.Scheme == "https":
		return variant{secure: true, serverName: hostOf(req)}
	}
	return variant{}
}

// maxVariants bounds the copies, because clients choose the server names. Beyond it, a random
// one is dropped.
const maxVariants = 1024

// variants holds the copies of one http.Transport. Each has its own pool, so a connection that
// was verified for one name serves no other. Safe for concurrent use.
type variants struct {
	mu     sync.Mutex
	copies map[variant]*http.Transport
}

func (v *variants) of(base *http.Transport, kind variant) *http.Transport {
	if kind == (variant{}) {
		return base
	}
	var dropped *http.Transport
	defer func() {
		if dropped != nil {
			dropped.CloseIdleConnections()
		}
	}()
	v.mu.Lock()
	defer v.mu.Unlock()
	if known := v.copies[kind]; known != nil {
		return known
	}
	if v.copies == nil {
		v.copies = map[variant]*http.Transport{}
	}
	for old := range v.copies {
		if len(v.copies) >= maxVariants {
			dropped = v.copies[old]
			delete(v.copies, old)
		}
		break
	}
	out := base.Clone()
	out.DisableKeepAlives = out.DisableKeepAlives || kind.fresh
	if out.TLSClientConfig == nil {
		out.TLSClientConfig = &tls.Config{}
	}
	out.TLSClientConfig.ServerName = cmp.Or(out.TLSClientConfig.ServerName, kind.serverName)
	if kind.h2c {
		out.Protocols = new(http.Protocols)
		out.Protocols.SetUnencryptedHTTP2(true)
	}
	v.copies[kind] = out
	return out
}

package relay

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

const (
	headStart   = 250 * time.Millisecond // of each attempt before the next, as in RFC 8305
	afterDirect = 3 * time.Second        // for the routers, once the direct attempt has failed
)

// Network dials directly, and also through routers if that fails or is slow. The first connection wins,
// and nothing is sent to the process on the others. Safe for concurrent use.
type Network struct {
	network.Network                  // makes the direct connections; required
	Routers         []string         // host:port
	Identity        *identity.Source // nil for a caller that has only a token
}

// Error says that neither the direct attempt nor a router has reached a process.
type Error struct {
	Direct  error
	Routers []string // the answers of the routers that were tried
}

func (e *Error) Error() string { return e.Direct.Error() + e.Detail() }

func (e *Error) Unwrap() error { return e.Direct }

// Detail returns the routers' answers, to follow a text about the direct attempt.
func (e *Error) Detail() string {
	if len(e.Routers) == 0 {
		return ""
	}
	return " (" + strings.Join(e.Routers, "; ") + ")"
}

// attempt is the result of dialing through a router, or directly if router is empty.
type attempt struct {
	router string
	conn   net.Conn
	err    error
}

// Dial implements network.Network. Its error is an *Error.
func (n Network) Dial(ctx context.Context, address string) (won net.Conn, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	waiting := slices.DeleteFunc(slices.Clone(n.Routers), func(router string) bool { return router == address })
	results := make(chan attempt)
	go func() {
		conn, err := n.Network.Dial(ctx, address)
		results <- attempt{"", conn, err}
	}()
	var failed Error
	var giveUp <-chan time.Time
	for running := 1; running > 0; {
		select {
		case <-time.After(headStart):
		case <-giveUp:
			cancel()
		case a := <-results:
			running--
			switch {
			case a.err == nil && won == nil:
				won = a.conn
				cancel()
			case a.err == nil:
				a.conn.Close()
			case a.router == "":
				failed.Direct = a.err
				giveUp = time.After(afterDirect)
			case ctx.Err() == nil:
				_, plain := rpc.Explain(a.err)
				failed.Routers = append(failed.Routers, fmt.Sprintf("through router %s: %v", a.router, plain))
			}
		}
		if len(waiting) > 0 && ctx.Err() == nil {
			router := waiting[0]
			waiting = waiting[1:]
			running++
			go func() {
				conn, err := n.through(ctx, router, address)
				results <- attempt{router, conn, err}
			}()
		}
	}
	if won == nil {
		return nil, &failed
	}
	return won, nil
}

func (n Network) through(ctx context.Context, router, address string) (net.Conn, error) {
	raw, err := n.Network.Dial(ctx, router)
	if err != nil {
		return nil, err
	}
	keep := context.AfterFunc(ctx, func() { raw.Close() })
	conn := tls.Client(raw, n.tlsConfig())
	request := http.Request{Method: http.MethodConnect, URL: &url.URL{Host: address}}
	if err = conn.Handshake(); err == nil {
		err = request.Write(conn)
	}
	if err == nil {
		err = readResponse(conn)
	}
	if !keep() || err != nil {
		raw.Close()
		return nil, cmp.Or(ctx.Err(), err)
	}
	return conn, nil
}

func (n Network) tlsConfig() *tls.Config {
	if n.Identity != nil {
		return n.Identity.Client(identity.HasRole(n.Identity.ID().Fleet, identity.Router), "http/1.1")
	}
	// The router learns only an address. The caller verifies the global node before it sends its token.
	return &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{rpc.JoinProtocol}, InsecureSkipVerify: true}
}

// readResponse reads a router's answer. It cannot read too far, because a TLS server never speaks first.
func readResponse(conn io.Reader) error {
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxHead)), nil)
	switch {
	case err != nil:
		return err
	case response.StatusCode == http.StatusOK:
		return nil
	case response.StatusCode == http.StatusBadGateway:
		why, _ := io.ReadAll(response.Body) // a part of the reason is better than none
		return errors.New(printable.Line(string(why)))
	}
	return fmt.Errorf("it answered %q: check that this is the address of a router", response.Status)
}

package check

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"sync"
	"time"
)

const (
	maxResponse = 64 << 10              // bytes that a check reads of one response
	restWithin  = 50 * time.Millisecond // for the rest of a response, after its status
	userAgent   = "firebreak-check"

	errNotHTTP failure = "the answer is not HTTP"
	errNotTLS  failure = "the answer is not TLS"
)

var readers = sync.Pool{New: func() any { return bufio.NewReader(nil) }}

// askHTTP writes the request itself. An http.Client would start two goroutines for each
// connection, and a check needs only the status line.
func askHTTP(c Check, target netip.AddrPort) attempt {
	request := request(c, target)
	return connected(target, func(conn net.Conn) (Result, error) {
		if c.Kind == HTTP {
			return exchange(conn, request)
		}
		// A certificate rarely names the machine's address, and the check sends no secret.
		config := &tls.Config{
			InsecureSkipVerify: true, ServerName: (&url.URL{Host: c.Host}).Hostname(),
			CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521}, // ML-KEM is slow
		}
		r, err := exchange(tls.Client(conn, config), request)
		if errors.As(err, new(tls.RecordHeaderError)) {
			err = errNotTLS
		}
		return r, err
	})
}

func request(c Check, target netip.AddrPort) []byte {
	host := cmp.Or(c.Host, authority(target))
	return []byte("GET " + cmp.Or(c.Path, "/") + " HTTP/1.1\r\nHost: " + host +
		"\r\nUser-Agent: " + userAgent + "\r\nAccept: */*\r\nConnection: close\r\n\r\n")
}

// authority returns the address and port for a Host header.
func authority(target netip.AddrPort) string {
	return netip.AddrPortFrom(target.Addr().WithZone(""), target.Port()).String()
}

func exchange(conn net.Conn, request []byte) (Result, error) {
	if _, err := conn.Write(request); err != nil {
		return Result{}, err
	}
	in := readers.Get().(*bufio.Reader)
	defer readers.Put(in)
	limited := &io.LimitedReader{R: conn, N: maxResponse}
	in.Reset(limited)
	code, err := readStatus(in)
	if err != nil && limited.N == 0 {
		err = errNotHTTP
	}
	if err != nil {
		return Result{}, err
	}
	// Many servers log an error if the client closes before they have written all.
	if conn.SetReadDeadline(time.Now().Add(restWithin)) == nil {
		_, _ = in.Discard(maxResponse) // ends with an error, and only the status counts
	}
	r := Result{Status: Failing, Summary: "HTTP " + strconv.Itoa(code)}
	switch {
	case code >= 200 && code < 400:
		r.Status = Passing
	case code == 429:
		r.Status = Warning
	}
	return r, nil
}

// readStatus returns the status code of the first response that is not informational.
func readStatus(in *bufio.Reader) (int, error) {
	for {
		const length = len("HTTP/1.1 200")
		line, err := in.Peek(length)
		if n := min(len(line), len("HTTP/1.")); string(line[:n]) != "HTTP/1."[:n] {
			return 0, errNotHTTP
		}
		if err != nil {
			return 0, err
		}
		code, err := strconv.Atoi(string(line[length-3:]))
		if err != nil || code < 100 || line[length-4] != ' ' {
			return 0, errNotHTTP
		}
		if code >= 200 || code == 101 {
			return code, nil
		}
		if err := skipHeader(in); err != nil {
			return 0, err
		}
	}
}

// skipHeader reads up to the first empty line.
func skipHeader(in *bufio.Reader) error {
	for {
		line, err := in.ReadBytes('\n')
		if err != nil || len(bytes.TrimSpace(line)) == 0 {
			return err
		}
	}
}

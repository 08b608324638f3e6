//go:build integration

// Package s3test runs a real S3 server for tests, on loopback, behind a proxy
// that can refuse, wait or be gone.
package s3test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

const bucket = "copies"

// Server has one bucket.
type Server struct {
	Address string // of the bucket, with its endpoint and credentials
	Keys    string // path of the file with the credentials
	Guest   string // the same, of somebody who may do nothing
	URL     string // the endpoint
	Dir     string // with the bucket's objects as files

	proxy http.Handler
	fault atomic.Pointer[http.HandlerFunc]
}

// Pass has the server answer a request.
func (s *Server) Pass(w http.ResponseWriter, r *http.Request) { s.proxy.ServeHTTP(w, r) }

// Fault has requests answered by f in place of the server; nil ends that.
func (s *Server) Fault(f http.HandlerFunc) {
	if f == nil {
		s.fault.Store(nil)
		return
	}
	s.fault.Store(&f)
}

// Gone ends every connection without an answer. It reads the request first: else
// the client sees now an end of the connection, now a reset.
func Gone(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	panic(http.ErrAbortHandler)
}

// Refuse answers with an error of S3.
func Refuse(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused for a test</Message></Error>", code)
	}
}

// program returns the path of the server, which `make deps` builds.
func program(t testing.TB) string {
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if path := filepath.Join(dir, ".tools", "versitygw"); exec.Command(path, "--version").Run() == nil {
			return path
		}
	}
	need.Missing(t, "an S3 server (run make deps)")
	return ""
}

// Start runs a server until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	root, err := os.MkdirTemp("", "s3-") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(root); err != nil {
			t.Error(err)
		}
	})
	s := &Server{Dir: filepath.Join(root, "data", bucket), Keys: filepath.Join(root, "keys"), Guest: filepath.Join(root, "guest")}
	socket := filepath.Join(root, "socket")
	err = errors.Join(
		os.MkdirAll(s.Dir, 0o700), os.Mkdir(filepath.Join(root, "meta"), 0o700),
		os.WriteFile(s.Keys, []byte("[default]\naws_access_key_id = tester\naws_secret_access_key = testersecret\n"), 0o600),
		os.WriteFile(s.Guest, []byte("[default]\naws_access_key_id = guest\naws_secret_access_key = guestsecret\n"), 0o600),
		os.WriteFile(filepath.Join(root, "users.json"), []byte(`{"accessAccounts": {"guest": {"access": "guest", "secret": "guestsecret", "role": "user"}}}`), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program(t), "--quiet", "--port", socket, "--access", "tester", "--secret", "testersecret", "--iam-dir", root,
		"posix", "--sidecar", filepath.Join(root, "meta"), filepath.Join(root, "data"))
	cmd.Env = []string{"HOME=" + root}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	s.proxy = &httputil.ReverseProxy{
		Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 16},
		Rewrite: func(r *httputil.ProxyRequest) { // the host's name is signed, so it stays
			r.Out.URL.Scheme, r.Out.URL.Host = "http", r.In.Host
		},
	}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := s.fault.Load(); f != nil {
			(*f)(w, r)
			return
		}
		s.Pass(w, r)
	}))
	t.Cleanup(front.Close)
	s.URL = front.URL
	s.Address = fmt.Sprintf("s3://%s/fleet?endpoint=%s&credentials=%s", bucket, s.URL, s.Keys)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		c, err := dial(ctx, "", "")
		if err == nil {
			_ = c.Close()
			return s
		}
		if backoff.Wait(ctx, 20*time.Millisecond) != nil {
			t.Fatalf("the S3 server does not start: %v", err)
		}
	}
}

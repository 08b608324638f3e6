package run_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

func get(t *testing.T, url string) (int, string) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

// If a node starts while its certificate is being renewed, it waits for valid
// files. The log, systemd and /readyz say what is missing.
func TestANodeWaitsForGoodCertificates(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(h *host, file string) error
		file  string
		want  string
	}{
		"missing certificate": {func(_ *host, f string) error { return os.Remove(f) }, "r.pem", "no such file"},
		"missing key":         {func(_ *host, f string) error { return os.Remove(f) }, "r.key", "no such file"},
		"cut off authority":   {func(_ *host, f string) error { return os.Truncate(f, 200) }, "ca.pem", "truncated"},
		"unreadable key": {func(_ *host, f string) error {
			if err := os.Remove(f); err != nil {
				return err
			}
			return os.Mkdir(f, 0o700)
		}, "r.key", "is a directory"},
		"key of the next certificate": {func(h *host, f string) error {
			_, key, err := h.ca.Issue(routerID, nil, 1e12)
			if err != nil {
				return err
			}
			return os.WriteFile(f, key, 0o600)
		}, "r.key", "does not belong to the certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			h, s := newHost(t), newSupervisor(t)
			file := h.router(routerID, filepath.Join(h.dir, "data"), "127.0.0.1:0")
			admin := nobody(t)
			config, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			h.write("router.toml", fmt.Sprintf("admin = %q\n%s", admin, config))
			path := filepath.Join(h.dir, c.file)
			good, err := os.ReadFile(path)
			if err == nil {
				err = c.spoil(h, path)
			}
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			done := make(chan int, 1)
			go func() {
				code, _ := play(ctx, "--role", "router", "-c", file)
				done <- code
			}()
			s.expect("EXTEND_TIMEOUT_USEC=60000000")
			if code, text := get(t, "http://"+admin+"/readyz"); code != 503 || !strings.Contains(text, c.want) || !strings.Contains(text, path) {
				t.Errorf("/readyz: %d %s, want %q and the file", code, text, c.want)
			}
			if code, _ := get(t, "http://"+admin+"/livez"); code != 200 {
				t.Errorf("/livez: %d", code)
			}
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
			h.write(c.file, string(good))
			s.expect("READY=1")
			cancel()
			if code := <-done; code != 0 {
				t.Errorf("exit %d after a stop", code)
			}
		})
	}
}

func TestANodeThatWaitsCanBeStopped(t *testing.T) {
	h, s := newHost(t), newSupervisor(t)
	file := h.router(routerID, filepath.Join(h.dir, "data"), "127.0.0.1:0")
	if err := os.Remove(filepath.Join(h.dir, "ca.pem")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan int, 1)
	go func() {
		code, _ := play(ctx, "--role", "router", "-c", file)
		done <- code
	}()
	s.expect("EXTEND_TIMEOUT_USEC=60000000")
	cancel()
	if code := <-done; code != 0 {
		t.Errorf("exit %d", code)
	}
}

// A node with an expired certificate, or with a clock that is years behind,
// still serves its own host. It says that it waits for a valid certificate.
func TestANodeWithAnEndedCertificateServesItsHost(t *testing.T) {
	h, s := newHost(t), newSupervisor(t)
	file := h.router(routerID, filepath.Join(h.dir, "data"), "127.0.0.1:0")
	cert, key, err := h.ca.Issue(identity.ID{Fleet: "acme", Role: identity.Router, Name: "r1"}, nil, -60e9)
	if err != nil {
		t.Fatal(err)
	}
	h.write("r.pem", string(cert))
	h.write("r.key", string(key))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan *logs, 1)
	go func() {
		_, l := play(ctx, "--role", "router", "-c", file)
		done <- l
	}()
	s.expect("READY=1")
	cancel()
	if l := <-done; !strings.Contains(l.String(), "waiting for a certificate that is valid now") {
		t.Errorf("the log does not say what it waits for:\n%v", l)
	}
}

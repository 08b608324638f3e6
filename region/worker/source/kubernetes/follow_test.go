package kubernetes

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

const (
	podA = "shop.web.a"
	podB = "shop.web.b"
	gone = `{"type": "ERROR", "object": {"kind": "Status", "metadata": {}, "status": "Failure", "code": 410}}` + "\n"
)

func TestAWatchThatEndsResumesAtItsBookmarkWithTheNewToken(t *testing.T) {
	for _, http2 := range []bool{true, false} {
		play(t, http2, func(f *fake) {
			f.has(podA, podB) // without a watch
			f.watch()
			f.send("DELETED", "shop", slice("web-2"))
			f.has(podA)
			f.takeRequests()
			changes := f.changes.Load()
			write(f.T, f.cfg.TokenFile, "\ufeffsecond\r\n")
			time.Sleep(time.Minute)
			requests := f.takeRequests()
			for _, r := range requests {
				if number(r, "resourceVersion") != 4 || r.Header.Get("Authorization") != "Bearer second" {
					f.Errorf("%s with %v", r.URL, r.Header)
				}
			}
			if len(requests) < 4 || f.changes.Load() != changes {
				f.Errorf("%d requests, and %d changes at rest", len(requests), f.changes.Load()-changes)
			}
			f.send("ADDED", "shop", slice("web-3", pod("b", "10.0.0.3")))
			f.has(podA, podB)
		})
	}
}

func TestOrdinaryRefusalsAreNoFailure(t *testing.T) {
	for name, fault := range map[string]fault{
		"an expired page":    answer(1, "continue=2", http.StatusGone, ""),
		"an expired version": answer(1, "watch=", http.StatusGone, ""),
		"the same as event":  answer(1, "watch=", http.StatusOK, gone),
		"a busy server":      answer(1, "shop", http.StatusTooManyRequests, ""),
	} {
		t.Run(name, func(t *testing.T) {
			play(t, true, func(f *fake) {
				f.inject(fault)
				f.watch()
				time.Sleep(time.Second)
				f.has(podA, podB)
				f.send("DELETED", "shop", service("web"))
				f.has()
			})
		})
	}
}

func TestAFailedListIsNeverUsedInPart(t *testing.T) {
	const secondPage = "shop/endpointslices?continue=1"
	for _, c := range []struct {
		code       int
		body, want string
	}{
		{500, `{"message": "etcd is down"}`, "(etcd is down): check the API server"},
		{410, "", "HTTP 410"},
		{429, "", "HTTP 429"},
		{401, "", "kubernetes.token_file"},
		{404, "<html>", "kubernetes.server"},
		{200, "{}", "unexpected answer"},
		{200, `{"kind": "EndpointSliceList", "items": [`, "unexpected answer"},
	} {
		play(t, true, func(f *fake) {
			f.inject(answer(always, secondPage, c.code, c.body))
			f.watch()
			f.failsWithin(2*time.Second, c.want)
			if machines, err := f.source.List(f.Context()); err == nil || f.changes.Load() > 0 {
				f.Errorf("HTTP %d: got %v, and %d changes", c.code, machines, f.changes.Load())
			}
		})
	}
}

func TestAWatchThatNeverWorksFailsTheSource(t *testing.T) {
	for body, want := range map[string]string{"": "ends each watch at once", gone: "HTTP 410", `{"type": "ADD`: "unexpected answer"} {
		play(t, true, func(f *fake) {
			f.inject(answer(always, "watch=", http.StatusOK, body))
			f.watch()
			f.failsWithin(time.Second, want)
		})
	}
}

func TestASilentlyDeadConnectionIsNoticedWithinSeconds(t *testing.T) {
	for http2, limit := range map[bool]time.Duration{true: 5 * time.Second, false: 10 * time.Second} {
		play(t, http2, func(f *fake) {
			f.watch()
			f.silent.Store(true)
			f.failsWithin(limit+time.Millisecond, "NetworkPolicy")
			f.silent.Store(false)
			f.watch()
			f.has(podA, podB)
		})
	}
}

func TestAFullListCorrectsARestoreOfEtcd(t *testing.T) {
	play(t, true, func(f *fake) {
		f.watch()
		f.mu.Lock()
		f.log = f.log[:2]
		f.mu.Unlock()
		f.has(podA, podB)
		time.Sleep(3 * time.Minute)
		f.has(podA)
	})
}

func TestAForbiddenNamespaceHoldsUpNoOther(t *testing.T) {
	for _, verb := range []string{"/blog/", "/blog/endpointslices?allowWatch"} {
		play(t, true, func(f *fake) {
			f.send("ADDED", "blog", service("web"), slice("web-1", pod("a", "10.0.1.1")))
			f.inject(answer(always, verb, http.StatusForbidden, ""))
			f.watch()
			changes := f.changes.Load()
			time.Sleep(time.Minute)
			f.send("DELETED", "shop", slice("web-2"))
			m := f.has("blog.*", podA)[0]
			if m.KeepPrefix != "blog." || !strings.Contains(fmt.Sprint(m.Err), "kubectl -n blog") || f.changes.Load() != changes+1 {
				f.Errorf("got %+v after %d changes", m, f.changes.Load()-changes)
			}
			f.inject(nil)
			time.Sleep(forbiddenPause)
			f.has("blog.web.a", podA)

			f.inject(answer(always, "", http.StatusForbidden, ""))
			time.Sleep(time.Minute)
			if _, err := f.source.List(f.Context()); agent.Status(err) != http.StatusForbidden {
				f.Errorf("with all namespaces forbidden: got %v", err)
			}
		})
	}
}

func TestANewCANeedsNoRestart(t *testing.T) {
	play(t, true, func(f *fake) {
		right, _ := os.ReadFile(f.cfg.CA)
		public, private, _ := ed25519.GenerateKey(nil)
		other, _ := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
		for text, want := range map[string]string{certificateText(other): "set the key 'kubernetes.ca'", "": "kubernetes.ca: "} {
			write(f.T, f.cfg.CA, text)
			f.watch()
			f.failsWithin(time.Second, want)
		}
		write(f.T, f.cfg.CA, string(right))
		f.watch()
		f.has(podA, podB)
	})
}

func TestTheTokenTravelsOnlyOverTLS(t *testing.T) {
	for _, server := range []string{"http://example.com", "example.com:6443", "https://u:secret@example.com", "https://", "https://example.com?a"} {
		if _, err := New(Config{Namespaces: []string{"shop"}, Server: server}); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", server, err)
		}
	}
}

// Package ui shows a router's page on the user's own machine. It serves the page's files itself, and
// passes requests for the read-only API to a router, with the user's certificate.
//
// Other local users and other web pages can reach a loopback port, so every path begins with a secret.
// A cookie would not do, because browsers send it to every port of the host.
package ui

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/router/web"
)

// Config configures Run.
type Config struct {
	Listen  string            // host:port on loopback
	Browser bool              // open the page in the default browser
	Ready   func(page string) // gets the address of the page, with the secret; required
}

// Run serves the page until ctx ends. It fails at once if no router accepts the client.
func Run(ctx context.Context, c *client.Client, cfg Config) error {
	transport := &http.Transport{
		DialTLSContext:      func(ctx context.Context, _, _ string) (net.Conn, error) { return c.DialRouterAPI(ctx) },
		MaxIdleConnsPerHost: 6, IdleConnTimeout: time.Minute, // as many as a browser opens
	}
	defer transport.CloseIdleConnections()
	secret := rand.Text()
	server, err := httpd.New(httpd.Config{Name: "page", Listen: cfg.Listen, Handler: newHandler(secret, transport)})
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	if err := c.AskRouter(ctx, func(context.Context, *client.Conn) error { return nil }); err != nil {
		return errors.Join(err, server.Close())
	}
	page := "http://" + server.Addr() + "/" + secret + "/"
	cfg.Ready(page)
	if cfg.Browser {
		defer openBrowser(page)()
	}
	return server.Run(ctx)
}

func newHandler(secret string, router http.RoundTripper) http.Handler {
	api := &httputil.ReverseProxy{
		Transport: router, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0), // the page reports a broken stream
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "https", Host: "router"})
			for _, name := range []string{"Cookie", "Authorization", "Origin", "Referer"} {
				r.Out.Header.Del(name)
			}
		},
		ModifyResponse: func(r *http.Response) error { // a router may run no script and set no cookie on this machine
			r.Header.Set("Content-Security-Policy", "sandbox; default-src 'none'")
			r.Header.Del("Set-Cookie")
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}
	mux := http.NewServeMux()
	mux.Handle("GET /api/v1/", api)
	mux.Handle("POST /api/v1/query", api)
	mux.Handle("/", web.Page())
	next := http.StripPrefix("/"+secret, mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		given, _, hasSlash := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		switch {
		case subtle.ConstantTimeCompare([]byte(given), []byte(secret)) != 1, isFromOtherPage(r):
			http.Error(w, "open the whole address that 'firebreak ui' printed: it changes with each start", http.StatusForbidden)
		case !hasSlash:
			http.Redirect(w, r, "/"+secret+"/", http.StatusFound)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// isFromOtherPage reports whether a page of another origin has sent a request. Some browsers send the
// origin "null" for our own page, because it hides its referrer.
func isFromOtherPage(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	return origin != "" && origin != "http://"+r.Host && r.Header.Get("Sec-Fetch-Site") != "same-origin"
}

// openBrowser opens a private file that leads to the page, because other users can see the arguments
// of a process. It ignores errors: the user has the address. The result removes the file.
func openBrowser(page string) (remove func()) {
	file, err := os.CreateTemp("", "firebreak-ui-*.html")
	if err != nil {
		return func() {}
	}
	_, err = fmt.Fprintf(file, `<!doctype html><meta http-equiv="refresh" content="0;url=%s"><a href="%[1]s">Firebreak</a>`, page)
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	}
	browser := exec.Command(opener, file.Name())
	browser.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C must not close the browser
	if errors.Join(err, file.Close()) == nil {
		go func() { _ = browser.Run() }()
	}
	return func() { _ = os.Remove(file.Name()) }
}

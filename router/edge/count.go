package edge

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"

	"github.com/firebreak-dev/firebreak/router/edge/internal/proxycount"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// countKeyFile keeps the secret of the proxy's log lines, because a new one would reload the proxy at each start.
const countKeyFile = "count-key"

var validCountKey = regexp.MustCompile(`^[A-Z2-7]{26,64}$`)

// requestCounts is how the edge counts the requests of a proxy that it configures by files.
type requestCounts struct {
	source   proxycount.Source // nil for none
	key      string            // empty without a source
	reloaded chan struct{}     // from the templates to the source; nil without one
	err      error             // why the source could not be opened
}

// openCounts never fails, because the proxy needs its edge more than the fleet needs the counts.
func (e *Edge) openCounts() (io.Closer, error) {
	proxy := e.cfg.Proxy
	if proxy.CountAt() == "" {
		return nil, nil
	}
	key := loadCountKey(e.cfg.Data)
	reloaded := make(chan struct{}, 1)
	source, err := proxycount.Open(proxycount.Config{
		Kind: proxy.Kind, Address: proxy.CountAt(), Key: key, Count: e.count, Reloaded: reloaded,
		Wired:  func() bool { return e.templates.NotCounting() == "" },
		Lookup: func(name string) (proxycount.Target, bool) { return e.templates.Counted(name) },
	})
	if err != nil {
		e.cfg.Logger.Error("cannot count the proxy's requests", "err", err)
		e.counts.err = err
		return nil, nil
	}
	e.counts = requestCounts{source: source, key: key, reloaded: reloaded}
	return source, nil
}

// count is catalog.Client.Count for an app that the proxy's files name. A route outlasts the last machine of its
// app, and the catalog then knows that app only while somebody asks for it.
func (e *Edge) count(app string, at netip.AddrPort, requests, errors uint64) {
	if _, known := e.catalog.Lookup(app); !known {
		if release, err := e.catalog.Hold(app); err == nil {
			defer release()
		}
	}
	e.catalog.Count(app, at, requests, errors)
}

func loadCountKey(data string) string {
	key := rand.Text()
	if data == "" {
		return key
	}
	path := filepath.Join(data, countKeyFile)
	if saved, _ := os.ReadFile(path); validCountKey.Match(saved) {
		return string(saved)
	}
	_ = os.WriteFile(path, []byte(key), 0o600) // without it, the next start costs a reload
	return key
}

// notCounting suits catalog.Config.NotCounting.
func (e *Edge) notCounting() string {
	kind := e.cfg.Proxy.Kind
	hasStreams := e.xds != nil && (e.xds.HasClients() || e.pools.HasClients() || e.cfg.Pools != Pools{})
	switch {
	case kind != "" && kind != "envoy":
		return e.filesNotCounting()
	case hasStreams, kind == "envoy" && e.xds != nil:
		return e.xds.NotCounting()
	case template.ReachesProxy(e.cfg.Templates):
		return "its templates serve no routes, and only routes are counted: set its proxy up with 'firebreak join --proxy'"
	}
	return "no proxy reports to it, and DNS shows no requests: set its proxy up with 'firebreak join --proxy'"
}

// filesNotCounting is notCounting for nginx, Caddy, HAProxy and Traefik.
func (e *Edge) filesNotCounting() string {
	proxy := e.cfg.Proxy
	switch {
	case proxy.CountAt() == "" && proxy.Count != "":
		return fmt.Sprintf("proxy.count is off: remove that key, and run 'firebreak join --proxy %s' on its host", proxy.Kind)
	case proxy.CountAt() == "":
		return fmt.Sprintf("proxy.count is not set: run 'firebreak join --proxy %s' on its host, which sets it or says what is in the way", proxy.Kind)
	case e.counts.err != nil:
		return e.counts.err.Error()
	}
	if reason := e.templates.NotCounting(); reason != "" {
		return reason
	}
	if err := e.counts.source.Err(); err != nil {
		return err.Error()
	}
	return ""
}

// Package acmerelay lets several Caddy edges behind one DNS name get their certificates.
//
// A CA sends its HTTP challenge to any of the name's addresses, and only the Caddy that has ordered knows
// the answer. So Caddy passes a challenge that it does not know to its edge. The edge asks the other
// edges' proxies, and marks these requests so that they are not passed on again.
package acmerelay

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	// Path is where ACME's challenges begin: RFC 8555, section 8.3.
	Path = "/.well-known/acme-challenge/"

	hostHeader    = "Firebreak-Host"    // has the host name of the CA's request
	schemeHeader  = "Firebreak-Scheme"  // by which Caddy serves that host; absent means https
	relayedHeader = "Firebreak-Relayed" // marks a request from another edge

	askWithin   = 3 * time.Second // with exchangeWithin, less than the 10 s for which Let's Encrypt waits
	maxRequests = 100             // at once; further ones are redirected
	maxAnswer   = 256             // bytes
)

var (
	tokenPattern      = regexp.MustCompile(`^[\w-]{22,128}$`)
	thumbprintPattern = regexp.MustCompile(`^[\w-]{43}$`)
)

// Relay is the handler to which Caddy passes unknown challenges. Safe for concurrent use.
type Relay struct {
	peers     func(ctx context.Context, host string) []string
	httpsPort string
	timeout   time.Duration // for the peers' answers
	transport *http.Transport
	slots     chan struct{} // one for each request in progress
}

// NewRelay returns a Relay. peers returns IP:port of the proxies that may answer a challenge for a host.
func NewRelay(peers func(ctx context.Context, host string) []string, httpsPort string) *Relay {
	return &Relay{
		peers: peers, httpsPort: httpsPort, timeout: askWithin, slots: make(chan struct{}, maxRequests),
		transport: &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: 16 << 10},
	}
}

// ServeHTTP answers a challenge that another edge knows. If the host has HTTPS, it redirects any other
// there, as Caddy does with all requests, because an app may have ordered a certificate of its own.
func (r *Relay) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	host := req.Header.Get(hostHeader)
	token := strings.TrimPrefix(req.URL.Path, Path)
	if host == "" || !tokenPattern.MatchString(token) {
		http.NotFound(w, req)
		return
	}
	if answer := r.askAll(req.Context(), host, token); answer != "" {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, answer) // the CA may have left
		return
	}
	if scheme := req.Header.Get(schemeHeader); scheme != "" && scheme != "https" {
		http.NotFound(w, req)
		return
	}
	to := url.URL{Scheme: "https", Host: strings.TrimSuffix(net.JoinHostPort(host, r.httpsPort), ":443"), Path: Path + token}
	http.Redirect(w, req, to.String(), http.StatusPermanentRedirect)
}

// askAll returns the first answer of a peer, or "". A dead peer delays no answer.
func (r *Relay) askAll(ctx context.Context, host, token string) string {
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	default:
		return ""
	}
	peers := r.peers(ctx, host)
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	answers := make(chan string, len(peers))
	for _, peer := range peers {
		asking.Go(func() { answers <- r.ask(ctx, peer, host, token) })
	}
	for range peers {
		if answer := <-answers; answer != "" {
			return answer
		}
	}
	return ""
}

// ask returns a peer's key authorization for a token, or "". No other text gets through.
func (r *Relay) ask(ctx context.Context, peer, host, token string) string {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+peer+Path+token, nil)
	if err != nil {
		return ""
	}
	req.Host = host
	req.Header.Set(relayedHeader, "yes")
	resp, err := r.transport.RoundTrip(req)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxAnswer)) // a part does not match
	answer := strings.TrimSpace(string(body))
	thumbprint, hasToken := strings.CutPrefix(answer, token+".")
	if resp.StatusCode != http.StatusOK || !hasToken || !thumbprintPattern.MatchString(thumbprint) {
		return ""
	}
	return answer
}

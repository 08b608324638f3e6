package kubernetes

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

const (
	pageSize   = 250      // objects
	maxObjects = 100_000  // of one kind in one namespace
	maxAnswer  = 64 << 20 // bytes of a page or an event

	listTimeout   = 9 * time.Second // of a namespace; the daemon waits for 10 s
	answerTimeout = 5 * time.Second // until the headers of an answer
	maxRetryAfter = 3 * time.Second

	// A connection that dies silently is noticed after the sum of these.
	pingAfter   = 2 * time.Second
	pingTimeout = 3 * time.Second
)

var errTooLarge = fmt.Errorf("a namespace has over %d labelled objects, or %d MiB in one answer: label fewer Services", maxObjects, maxAnswer>>20)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// client reads from the API server. It is safe for concurrent use.
type client struct {
	cfg  Config
	http *http.Transport // used directly, so that no redirect or HTTPS_PROXY can send the token elsewhere
}

func newClient(cfg Config, dial dialFunc) (*client, error) {
	authorities, err := agent.ReadPool(cfg.CA)
	if err != nil {
		return nil, explainFile(cfg.CA, err)
	}
	if dial == nil {
		dial = (&net.Dialer{Timeout: answerTimeout}).DialContext
	}
	return &client{cfg: cfg, http: &http.Transport{
		DialContext:           dial,
		TLSClientConfig:       &tls.Config{RootCAs: authorities},
		TLSHandshakeTimeout:   answerTimeout,
		ResponseHeaderTimeout: answerTimeout,
		IdleConnTimeout:       10 * time.Second,
		ForceAttemptHTTP2:     true,
		HTTP2:                 &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
	}}, nil
}

// cursor is a position in the changes of one resource in one namespace.
type cursor struct {
	*resource
	namespace string
	version   string
	pinged    bool // the server speaks HTTP/2, whose pings show that a quiet connection lives
}

// listNamespace returns the objects of a namespace, and where to watch for their changes.
func (c *client) listNamespace(ctx context.Context, namespace string) (objectSet, []*cursor, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	objects := objectSet{}
	cursors := []*cursor{{resource: services, namespace: namespace}, {resource: endpointSlices, namespace: namespace}}
	for _, at := range cursors {
		byName, err := c.list(ctx, at)
		if err != nil {
			return nil, nil, err
		}
		objects[at.resource] = byName
	}
	return objects, cursors, nil
}

// list reads all pages, and moves the cursor to their version. It sends no resourceVersion, because with
// one an API server may answer from a cache that lags.
func (c *client) list(ctx context.Context, at *cursor) (map[string]*object, error) {
	byName := map[string]*object{}
	query := url.Values{"limit": {strconv.Itoa(pageSize)}}
	for {
		response, err := c.get(ctx, at, query)
		if err != nil {
			return nil, err
		}
		body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
		response.Body.Close()
		if err != nil {
			return nil, c.explain(err)
		}
		if len(body) > maxAnswer || len(byName) >= maxObjects {
			return nil, errTooLarge
		}
		p, err := decodePage(at.resource, body)
		if err != nil {
			return nil, err
		}
		for _, item := range p.Items {
			byName[item.Metadata.Name] = item
		}
		if p.Metadata.Continue == "" {
			at.version = p.Metadata.ResourceVersion
			at.pinged = response.ProtoMajor >= 2
			return byName, nil
		}
		query.Set("continue", p.Metadata.Continue)
	}
}

// get returns an answer with the status 200. If the server is busy, it waits and asks once more.
func (c *client) get(ctx context.Context, at *cursor, query url.Values) (*http.Response, error) {
	query.Set("labelSelector", at.selector)
	address := c.cfg.Server + at.group + "/namespaces/" + url.PathEscape(at.namespace) + "/" + at.plural + "?" + query.Encode()
	for retried := false; ; retried = true {
		response, err := c.send(ctx, address)
		if err != nil || response.StatusCode == http.StatusOK {
			return response, err
		}
		refused := refusal{Message: http.StatusText(response.StatusCode)}
		_ = json.NewDecoder(io.LimitReader(response.Body, 64<<10)).Decode(&refused) // a proxy sends no JSON
		response.Body.Close()
		refused.Code = response.StatusCode
		if retried || refused.Code != http.StatusTooManyRequests {
			return nil, refused.explain(at.namespace)
		}
		seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16)
		if backoff.Wait(ctx, min(time.Duration(max(seconds, 1))*time.Second, maxRetryAfter)) != nil {
			return nil, refused.explain(at.namespace)
		}
	}
}

func (c *client) send(ctx context.Context, address string) (*http.Response, error) {
	token, err := agent.ReadToken(c.cfg.TokenFile)
	if err != nil {
		return nil, explainFile(c.cfg.TokenFile, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Accept", "application/json")
	request.Header.Set("User-Agent", "firebreak")
	response, err := c.http.RoundTrip(request)
	if err != nil {
		return nil, c.explain(err)
	}
	return response, nil
}

// Package agent is a client of the HTTP API of a local Consul or Nomad agent. It only reads.
//
// It reads the token file for each request and the TLS files for each connection, so renewed
// files need no restart. Its errors name the remedy, and their text stays the same while the
// cause does.
//
// The other sources that speak HTTP share its [StatusError], and its readers of credentials.
package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	maxAnswer = 128 << 20 // bytes; Nomad sends each allocation with its whole job
	timeout   = 8 * time.Second

	// Parallel is the number of connections that a client keeps open.
	Parallel = 8
)

// Config says how to reach an agent.
type Config struct {
	Address    string // HOST, HOST:PORT, http://…, https://… or unix:///PATH; required
	TokenFile  string // file with the secret of an ACL token; empty sends none
	CA         string // PEM file, or directory of them, with the agent's CAs; empty means the system's
	Cert, Key  string // PEM files of a client certificate; empty sends none
	ServerName string // name that the agent's certificate must have; empty means the host in Address
}

// Program describes Consul or Nomad.
type Program struct {
	Name                string // as in its HTTP headers: "Consul" or "Nomad"
	HTTPPort, HTTPSPort string // the default ports
	Policy              string // the ACL rules that a token needs
}

// Client asks one agent. It is safe for concurrent use.
type Client struct {
	cfg     Config
	program Program
	address address
	http    *http.Transport // used directly, so that no redirect can send the token elsewhere
	conns   connections
}

// New returns a client. It reads no file and opens no connection.
func New(program Program, cfg Config) (*Client, error) {
	address, err := parseAddress(program, cfg)
	if (cfg.Cert == "") != (cfg.Key == "") {
		err = errors.Join(err, errors.New("the settings 'cert' and 'key' belong together: set both or neither"))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", strings.ToLower(program.Name), err)
	}
	c := &Client{cfg: cfg, program: program, address: address}
	c.http = &http.Transport{
		DialContext:         c.conns.track(c.dial),
		DialTLSContext:      c.conns.track(c.dialTLS),
		DisableCompression:  true,
		MaxIdleConnsPerHost: Parallel,
		IdleConnTimeout:     time.Minute,
	}
	return c, nil
}

// Get decodes the JSON at path into out.
func (c *Client) Get(ctx context.Context, path string, out any) error {
	body, err := c.Read(ctx, path)
	if err != nil {
		return err
	}
	return c.Decode(body, out)
}

// Decode decodes the body of an answer into out.
func (c *Client) Decode(body []byte, out any) error {
	if err := json.Unmarshal(body, out); err != nil {
		return c.errorf("unexpected answer (%w): check that the key 'address' names the HTTP API of %s", err, c.program.Name)
	}
	return nil
}

// Read returns the body of the answer at path. A status other than 200 is a [*StatusError].
func (c *Client) Read(ctx context.Context, path string) ([]byte, error) {
	body, _, err := c.read(ctx, path, timeout)
	return body, err
}

func (c *Client) read(ctx context.Context, path string, limit time.Duration) ([]byte, http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	request, err := c.request(ctx, path)
	if err != nil {
		return nil, nil, c.errorf("%w", err)
	}
	response, err := c.http.RoundTrip(request)
	if err != nil {
		return nil, nil, c.explain(cmp.Or(ctx.Err(), err))
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	switch {
	case err != nil:
		return nil, nil, c.explain(cmp.Or(ctx.Err(), err))
	case len(body) > maxAnswer:
		return nil, nil, c.errorf("the agent's response is over the limit of %d MiB: run fewer services on this host", maxAnswer>>20)
	case response.StatusCode != http.StatusOK:
		return nil, nil, c.refusal(response.StatusCode, string(body))
	case response.Header.Get("X-Nomad-Index") == "0":
		// A client that shuts down answers the requests that wait for a server with an empty list.
		return nil, nil, c.errorf("the agent is shutting down: start it again")
	case response.Header.Get("X-Consul-Results-Filtered-By-ACLs") == "true":
		return nil, nil, c.refusal(http.StatusForbidden, "ACLs hide part of the agent's response")
	}
	return body, response.Header, nil
}

func (c *Client) request(ctx context.Context, path string) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.address.base()+path, nil)
	if err != nil || c.cfg.TokenFile == "" {
		return request, err
	}
	token, err := ReadToken(c.cfg.TokenFile)
	request.Header.Set("X-"+c.program.Name+"-Token", token)
	return request, err
}

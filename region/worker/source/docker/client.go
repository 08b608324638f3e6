package docker

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

// The limits of the engine's answers.
const (
	maxAnswer  = 64 << 20 // a list has about 2 kB a container
	maxEvent   = 4 << 20  // an event repeats all labels of its container
	maxMessage = 1 << 10  // of an error
)

// client sends requests to the socket of Docker or Podman. It is safe for concurrent use.
type client struct {
	host       string
	transport  http.RoundTripper
	activation *activation // nil unless the host is a unix socket
}

func newClient(host string) (*client, error) {
	network, address, _ := strings.Cut(host, "://")
	_, _, noPort := net.SplitHostPort(address)
	if !(network == "unix" && strings.HasPrefix(address, "/") || network == "tcp" && noPort == nil) {
		return nil, fmt.Errorf("docker host %q: want unix:///PATH, such as unix:///var/run/docker.sock, "+
			"or tcp://HOST:PORT", host)
	}
	c := &client{host: host}
	if network == "unix" {
		c.activation = &activation{socket: address, show: showUnits}
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		if c.activation != nil {
			if err := c.activation.allow(ctx); err != nil {
				return nil, err
			}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	// A new connection costs a run of systemctl, so keep one for each request that can run at once.
	c.transport = &http.Transport{DialContext: dial, MaxIdleConnsPerHost: maxInspections + 2}
	return c, nil
}

// get follows no redirect. The caller closes the body.
func (c *client) get(ctx context.Context, path string, query url.Values) (*http.Response, error) {
	u := url.URL{Scheme: "http", Host: "docker", Path: path, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, err
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, c.explain(err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	var body struct{ Message string }
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxMessage)).Decode(&body) // the status says enough
	why := cmp.Or(body.Message, http.StatusText(resp.StatusCode))
	text := fmt.Sprintf("%s answered GET %s with status %d: %s", c.host, path, resp.StatusCode, why)
	return nil, &agent.StatusError{Code: resp.StatusCode, Text: text}
}

func (c *client) explain(err error) error {
	dial, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, errStopped):
		return err
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: add this process's user to the group that owns the socket", err)
	case dial != nil && dial.Op == "dial":
		return fmt.Errorf("%w: start Docker or Podman's socket, or correct the key 'docker.host'", err)
	}
	return fmt.Errorf("query %s: %w", c.host, err)
}

// engine is a client that knows which program it talks to.
type engine struct {
	*client
	prefix string // of every path, such as "/v1.41"
	podman bool
}

var apiVersion = regexp.MustCompile(`^\d{1,3}\.\d{1,3}$`)

// connect asks the engine for its own version of the API, and uses that. No fixed version would
// do: Podman 4 has 1.41, and Docker 29.0 refuses versions before 1.44.
func (c *client) connect(ctx context.Context) (engine, error) {
	resp, err := c.get(ctx, "/_ping", nil)
	if err != nil {
		return engine{}, err
	}
	resp.Body.Close()
	version := resp.Header.Get("Api-Version")
	if !apiVersion.MatchString(version) {
		return engine{}, fmt.Errorf("%s is not a Docker or Podman API: correct the key 'docker.host'", c.host)
	}
	return engine{c, "/v" + version, resp.Header.Get("Libpod-Api-Version") != ""}, nil
}

func (e engine) decode(ctx context.Context, path string, query url.Values, into any) error {
	resp, err := e.get(ctx, e.prefix+path, query)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxAnswer))
	if err == nil {
		err = json.Unmarshal(body, into)
	}
	if err != nil {
		return fmt.Errorf("read the response of %s to GET %s: %w", e.host, path, err)
	}
	return nil
}

// containers lists all containers that exist.
func (e engine) containers(ctx context.Context) (all []summary, err error) {
	err = e.decode(ctx, "/containers/json", url.Values{"all": {"true"}}, &all)
	return all, err
}

func (e engine) inspect(ctx context.Context, id string) (c container, err error) {
	c.asked = time.Now()
	c.podman = e.podman
	err = e.decode(ctx, "/containers/"+id+"/json", nil, &c)
	if agent.Status(err) == http.StatusInternalServerError {
		// Podman answers so for a container that is removed during the request. Now it is 404.
		err = e.decode(ctx, "/containers/"+id+"/json", nil, &c)
	}
	return c, err
}

// events requests the events with certain actions. The caller closes the stream.
func (e engine) events(ctx context.Context, query url.Values, actions ...string) (io.ReadCloser, error) {
	filters, _ := json.Marshal(map[string][]string{"type": {"container", "network"}, "event": actions}) // cannot fail
	query.Set("filters", string(filters))
	resp, err := e.get(ctx, e.prefix+"/events", query)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// pastKills reads the kill events among the last 256 events, which is all that Docker keeps.
func (e engine) pastKills(ctx context.Context, each func(event)) error {
	if e.podman {
		return nil // its kill events name no signal
	}
	stream, err := e.events(ctx, url.Values{"since": {"1"}, "until": {timestamp(time.Now())}}, "kill")
	if err != nil {
		return err
	}
	defer stream.Close()
	return e.readEvents(stream, each)
}

// readEvents returns nil at the end of the stream.
func (e engine) readEvents(stream io.Reader, each func(event)) error {
	lines := bufio.NewScanner(stream)
	lines.Buffer(nil, maxEvent)
	var err error
	for err == nil && lines.Scan() {
		var ev event
		if err = json.Unmarshal(lines.Bytes(), &ev); err == nil && ev.container() != "" {
			each(ev)
		}
	}
	if err := cmp.Or(lines.Err(), err); err != nil {
		return fmt.Errorf("read the events of %s: %w", e.host, err)
	}
	return nil
}

func timestamp(t time.Time) string { return fmt.Sprintf("%d.%09d", t.Unix(), t.Nanosecond()) }

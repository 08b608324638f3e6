package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// answerWithin is less than the time for which a proxy waits for a response, so a request that
// hangs at a dead host fails.
const answerWithin = 50 * time.Second

// StatusStopped is the status with which a simulated machine answers after it has stopped.
const StatusStopped = http.StatusGone

// ErrStopped is the error of a request that reached such a machine.
var ErrStopped = errors.New("the machine has stopped")

// oneShot opens a connection for each request, so that each meets the proxy's newest configuration.
var oneShot = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// Request describes an HTTP request. The zero value is a GET of / on a new connection.
type Request struct {
	Host   string // empty means the app's name below example.com
	Path   string
	Body   string // if set, the request is a POST, and the machine must echo the body
	Header http.Header
	Client *http.Client
}

// Mixed has a GET and a POST. No proxy repeats a POST that a machine may have received.
var Mixed = []Request{{}, {Body: "an order"}}

func (r Request) method() string {
	if r.Body != "" {
		return http.MethodPost
	}
	return http.MethodGet
}

// Open sends the request for an app to a proxy or a machine. The caller closes the response's body.
func (r Request) Open(ctx context.Context, address string, app fleet.App) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, r.method(), "http://"+address+cmp.Or(r.Path, "/"), strings.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	req.Host = cmp.Or(r.Host, string(app)+".example.com")
	if r.Header != nil {
		req.Header = r.Header
	}
	return cmp.Or(r.Client, oneShot).Do(req)
}

// Do sends the request, and reads the answer. Any status but 200 is an error. The machine and the
// body are valid with an error too.
func (r Request) Do(ctx context.Context, address string, app fleet.App) (m Machine, body string, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	resp, err := r.Open(ctx, address, app)
	if err != nil {
		return Machine{}, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
	case resp.StatusCode == StatusStopped:
		err = ErrStopped
	case resp.StatusCode != http.StatusOK:
		err = fmt.Errorf("status %d", resp.StatusCode)
	case r.Body != "" && string(text) != r.Body:
		err = errors.New("the answer does not echo the request")
	}
	return MachineOf(resp.Header), string(text), err
}

// Get sends one GET for an app, and returns the machine that answered.
func Get(ctx context.Context, address string, app fleet.App) (Machine, error) {
	m, _, err := Request{}.Do(ctx, address, app)
	return m, err
}

// A Sender sends one request for an app, in any protocol and within a time limit of its own. If a
// machine answered with a failure, it returns both the machine and an error.
type Sender func(context.Context, fleet.App) (Machine, error)

// HTTP returns a Sender that cycles through one or more requests. It is safe for concurrent use.
func HTTP(address string, mix ...Request) Sender {
	var sent atomic.Int64
	return func(ctx context.Context, app fleet.App) (Machine, error) {
		r := mix[int(sent.Add(1)-1)%len(mix)]
		m, body, err := r.Do(ctx, address, app)
		if err != nil {
			err = fmt.Errorf("%s: %w, with the body %.100q", r.method(), err, body)
		}
		return m, err
	}
}

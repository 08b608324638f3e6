package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// routerView reads the JSON API of a router, which its web page also uses. The
// router's gRPC port serves it under /api/v1 to callers with a certificate.
type routerView struct {
	client *http.Client
	at     endpoint
	conn   *grpc.ClientConn // to the same router, for what the JSON API lacks; set by withRouterView
}

// maxView limits the size of one response, in bytes.
const maxView = 256 << 20

// withRouterView calls use with the API of the first router that answers, like
// askFirst.
func (e *env) withRouterView(ctx context.Context, see func(context.Context, routerView) error) error {
	endpoints, d, err := e.target.routersToAsk()
	if err != nil {
		return err
	}
	return e.askFirst(ctx, "router", endpoints, d, func(ctx context.Context, conn *grpc.ClientConn, p endpoint) error {
		v := d.view(p)
		v.conn = conn
		defer v.client.CloseIdleConnections()
		return see(ctx, v)
	})
}

// view returns the API of a router that was dialed.
func (d *dialer) view(p endpoint) routerView {
	same := func(id identity.ID) error {
		if role, _, name, _ := roleOf(id); role != p.role || name != p.name {
			return fmt.Errorf("identity %v, want %s %s", id, p.role, p.name)
		}
		return nil
	}
	return routerView{client: &http.Client{Transport: &http.Transport{TLSClientConfig: d.identity.Client(same, "http/1.1"), TLSHandshakeTimeout: defaultTimeout}}, at: p}
}

// get reads one resource into v.
func (w routerView) get(ctx context.Context, path string, v any) error {
	body, err := w.open(ctx, path)
	if err != nil {
		return err
	}
	defer body.Close()
	raw, err := io.ReadAll(io.LimitReader(body, maxView))
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("%v: %s: %w", w.at, path, err)
	}
	return nil
}

// maxSilence is how long a stream may be silent. Routers send a keepalive every
// 15 seconds.
const maxSilence = 45 * time.Second

// follow calls handle for each line of a stream, until the stream ends or
// handle fails.
func (w routerView) follow(ctx context.Context, path string, tell func(json.RawMessage) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	body, err := w.open(ctx, path)
	if err != nil {
		return err
	}
	defer body.Close()
	quiet := time.AfterFunc(maxSilence, func() { cancel(fmt.Errorf("it was silent for %v", maxSilence)) })
	defer quiet.Stop()
	lines := json.NewDecoder(resetOnRead{body, quiet})
	for {
		var line json.RawMessage
		if err := lines.Decode(&line); err != nil {
			return status.Errorf(codes.Unavailable, "the router ended the stream: %v", cmp.Or(context.Cause(ctx), err))
		}
		if err := tell(line); err != nil {
			return err
		}
	}
}

// resetOnRead restarts a timer whenever data arrives.
type resetOnRead struct {
	io.Reader
	quiet *time.Timer
}

func (h resetOnRead) Read(b []byte) (int, error) {
	n, err := h.Reader.Read(b)
	h.quiet.Reset(maxSilence)
	return n, err
}

// open sends a request and returns the body of the response.
func (w routerView) open(ctx context.Context, path string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+w.at.address+"/api/v1/"+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := w.client.Do(req)
	if err != nil {
		if at, ok := errors.AsType[*url.Error](err); ok {
			err = at.Err // the caller adds the address
		}
		return nil, status.Error(codes.Unavailable, withoutAddress(err).Error())
	}
	if res.StatusCode == http.StatusOK {
		return res.Body, nil
	}
	defer res.Body.Close()
	return nil, w.responseError(res)
}

// responseError converts an error response of a router.
func (w routerView) responseError(res *http.Response) error {
	var told struct {
		Error struct{ Code, Message string }
	}
	raw, _ := io.ReadAll(io.LimitReader(res.Body, 64<<10))
	if json.Unmarshal(raw, &told) != nil {
		return exit.With(exit.Failed, fmt.Errorf("%v answers %s: its version has no such view; upgrade it", w.at, res.Status))
	}
	for c := codes.OK; c <= codes.Unauthenticated; c++ {
		if c.String() == told.Error.Code {
			return status.Error(c, told.Error.Message)
		}
	}
	return status.Error(codes.Unknown, told.Error.Message)
}

// ageText formats a duration for people: 4s, 12m30s, 3h0m0s.
func ageText(ms int64) string {
	d := time.Duration(max(0, ms)) * time.Millisecond
	if d < time.Second {
		return d.String()
	}
	return d.Round(time.Second).String()
}

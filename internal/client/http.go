package client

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

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

// maxView limits the size of one response, in bytes.
const maxView = 256 << 20

// Get reads one resource of a router's JSON API into v. The router's web page uses the same API, and
// its gRPC port serves it under /api/v1 to callers with a certificate.
func (c *Conn) Get(ctx context.Context, path string, v any) error {
	body, err := c.open(ctx, path)
	if err != nil {
		return err
	}
	defer body.Close()
	raw, err := io.ReadAll(io.LimitReader(body, maxView))
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("%v: %s: %w", c.At, path, err)
	}
	return nil
}

// maxSilence is how long a stream may be silent. Routers send a keepalive every
// 15 seconds.
const maxSilence = 45 * time.Second

// Follow calls handle for each line of a stream of a router's JSON API, until the stream ends or
// handle fails.
func (c *Conn) Follow(ctx context.Context, path string, handle func(json.RawMessage) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	body, err := c.open(ctx, path)
	if err != nil {
		return err
	}
	defer body.Close()
	quiet := time.AfterFunc(maxSilence, func() { cancel(fmt.Errorf("no data received for %v", maxSilence)) })
	defer quiet.Stop()
	lines := json.NewDecoder(resetOnRead{body, quiet})
	for {
		var line json.RawMessage
		if err := lines.Decode(&line); err != nil {
			return status.Errorf(codes.Unavailable, "the router closed the stream: %v", cmp.Or(context.Cause(ctx), err))
		}
		if err := handle(line); err != nil {
			return err
		}
	}
}

// resetOnRead restarts a timer whenever data arrives.
type resetOnRead struct {
	io.Reader
	quiet *time.Timer
}

func (r resetOnRead) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.quiet.Reset(maxSilence)
	return n, err
}

// open sends a request and returns the body of the response.
func (c *Conn) open(ctx context.Context, path string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.At.Address+"/api/v1/"+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := (&http.Client{Transport: c.web}).Do(req)
	if err != nil {
		if at, ok := errors.AsType[*url.Error](err); ok {
			err = at.Err // the caller adds the address
		}
		_, plain := rpc.Explain(err)
		return nil, status.Error(codes.Unavailable, plain.Error())
	}
	if res.StatusCode == http.StatusOK {
		return res.Body, nil
	}
	defer res.Body.Close()
	return nil, c.responseError(res)
}

// responseError converts an error response of a router.
func (c *Conn) responseError(res *http.Response) error {
	var told struct {
		Error struct{ Code, Message string }
	}
	raw, _ := io.ReadAll(io.LimitReader(res.Body, 64<<10))
	if json.Unmarshal(raw, &told) != nil {
		return exit.With(exit.Failed, fmt.Errorf("%v returned %s", c.At, res.Status))
	}
	for c := codes.OK; c <= codes.Unauthenticated; c++ {
		if c.String() == told.Error.Code {
			return status.Error(c, told.Error.Message)
		}
	}
	return status.Error(codes.Unknown, told.Error.Message)
}

package client

import (
	"context"

	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Into returns a Call that runs fetch, and stores its result.
func Into[R any](result *R, fetch func(context.Context, *Conn) (R, error)) Call {
	return func(ctx context.Context, conn *Conn) (err error) {
		*result, err = fetch(ctx, conn)
		return err
	}
}

// RegionStatus returns a Call that reads the status of a region node into answer.
func RegionStatus(request *regionpb.StatusRequest, answer **regionpb.StatusResponse) Call {
	return Into(answer, func(ctx context.Context, conn *Conn) (*regionpb.StatusResponse, error) {
		return conn.Region().Status(ctx, request)
	})
}

// View returns a Call that decodes a view of a router into v, as [Conn.Get] does.
func View(path string, v any) Call {
	return func(ctx context.Context, conn *Conn) error { return conn.Get(ctx, path, v) }
}

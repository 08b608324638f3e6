package chain

import (
	"context"
	"slices"
	"time"

	"github.com/superfly/ltx"
)

// Size returns the bytes of the database that Restore would write, or zero if no file tells them.
func (c *Chain) Size(ctx context.Context, at time.Time) (int64, error) {
	s, err := c.find(at)
	if err != nil {
		return 0, err
	}
	for _, f := range slices.Backward(c.files) {
		if f.to > s.to || f.damage != nil {
			continue
		}
		r, err := c.in.Read(ctx, f.name, 0)
		if err != nil {
			continue // Restore reports it, or finds other files
		}
		head, _, err := ltx.DecodeHeader(r)
		_ = r.Close()
		if err == nil {
			return int64(head.Commit) * int64(head.PageSize), nil
		}
	}
	return 0, nil
}

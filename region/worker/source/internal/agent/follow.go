package agent

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// The pace of blocking queries.
const (
	wait = 5 * time.Minute // the servers answer after this time, plus a sixteenth, even without a change

	pauseAfterChange = 5 * time.Millisecond
	pauseAfterSame   = 100 * time.Millisecond // the index moved because of another host
	pausePerByte     = 100 * time.Nanosecond  // so the servers send at most 10 MB a second
)

// Follow runs blocking queries at path. It calls got with the first answer, and with each answer
// that differs from the one before. It returns the first error of a request, of got, or of ctx.
func (c *Client) Follow(ctx context.Context, path string, got func(body []byte) error) error {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	var last [sha256.Size]byte
	query, limit := path, timeout
	for {
		body, header, err := c.read(ctx, query, limit)
		if err != nil {
			return err
		}
		pause := pauseAfterSame
		if sum := sha256.Sum256(body); sum != last {
			if err := got(body); err != nil {
				return err
			}
			last, pause = sum, pauseAfterChange
		}
		if err := backoff.Wait(ctx, pause+time.Duration(len(body))*pausePerByte); err != nil {
			return err
		}
		// The index may go back, after a restore of the servers. Index 0 would not block.
		index, _ := strconv.ParseUint(header.Get("X-"+c.program.Name+"-Index"), 10, 64)
		query = fmt.Sprintf("%s%sindex=%d&wait=%v", path, separator, max(index, 1), wait)
		limit = wait + wait/16 + timeout
	}
}

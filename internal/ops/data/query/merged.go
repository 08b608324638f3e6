package query

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Merged reads the whole fleet like one database, through the client's routers.
type Merged struct{ Client *client.Client }

// Read runs a SELECT over the rows of all regions. It returns an error unless the answer is complete.
func (m Merged) Read(ctx context.Context, sql string, args ...record.Value) (Answer, error) {
	a, err := m.read(ctx, Config{SQL: sql, Policy: "all", Merged: true}, args)
	if err == nil && !a.Complete {
		return Answer{}, exit.With(exit.Partial, fmt.Errorf("%s; 'firebreak query --merged' prints partial answers", a.gaps()))
	}
	return a, err
}

// ReadSchema runs a SELECT on sqlite_schema in each region, and returns the distinct rows. A notice
// names the regions that did not answer.
func (m Merged) ReadSchema(ctx context.Context, sql string) (Answer, error) {
	a, err := m.read(ctx, Config{SQL: sql, Policy: "all", Reduce: "SELECT DISTINCT * FROM rows"}, nil)
	if err == nil && !a.Complete {
		a.Notices = append(a.Notices, a.gaps())
	}
	return a, err
}

// Write refuses all statements, because routers only read.
func (Merged) Write(context.Context, ...Statement) (Executed, error) {
	return Executed{}, errors.New("--merged allows only SELECT: to write, leave it out and choose a node with --node")
}

func (m Merged) read(ctx context.Context, cfg Config, args []record.Value) (Answer, error) {
	if err := cfg.check(); err != nil {
		return Answer{}, err
	}
	a, err := runOnRouter(ctx, m.Client, cfg, args)
	if err != nil {
		return Answer{}, err
	}
	return a, a.Err()
}

// gaps says why an answer is not complete.
func (e End) gaps() string {
	var missing []string
	for _, region := range slices.Sorted(maps.Keys(e.Coverage)) {
		if entry := e.Coverage[region]; !entry.Covered() {
			missing = append(missing, fmt.Sprintf("%s (%s)", region, entry.State))
		}
	}
	if missing == nil {
		return "the answer may be partial: no global node has confirmed the list of regions"
	}
	return "the answer is partial: it does not cover " + strings.Join(missing, ", ")
}

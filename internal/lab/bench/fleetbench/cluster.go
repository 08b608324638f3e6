package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
)

// agent is one node that serves Corrosion's HTTP API: Firebreak's, or the incumbent's.
type agent struct{ name, api string }

// cluster is some agents that replicate the table items.
type cluster struct {
	agents   []agent
	pids     []int
	database string // file of the first agent
	client   *http.Client
	updates  atomic.Int64 // so far; also the newest value of n
}

func newCluster(nodes ...devfleet.Node) *cluster {
	c := &cluster{client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4}, Timeout: timeout}}
	for _, n := range nodes {
		c.agents = append(c.agents, agent{string(n.Name), n.HTTP})
	}
	return c
}

// rowsEach is how many rows each agent has, which it updates in turn.
const rowsEach = 200

// newDocument is SQL that makes a text of about 180 bytes, which no row has had.
const newDocument = `printf('{"state":"started","image":"registry/app@%s","address":"fdaa:0:%x::3",` +
	`"resources":{"cpus":1,"memory_mb":256},"services":[{"port":8080}]}', hex(randomblob(16)), random())`

// fill gives each agent its rows, and waits until all have them.
func (c *cluster) fill(ctx context.Context) error {
	for i := range c.agents {
		if err := await(ctx, "the table items", func() error { return c.insert(ctx, i, 0, rowsEach) }); err != nil {
			return err
		}
	}
	return c.equal(ctx)
}

// insert adds rows of an agent in one transaction.
func (c *cluster) insert(ctx context.Context, at, first, count int) error {
	return c.write(ctx, at, count, `WITH RECURSIVE i(x) AS (SELECT ? UNION ALL SELECT x + 1 FROM i WHERE x + 1 < ?)
		INSERT INTO items (worker, id, n, doc) SELECT ?, x, 1, `+newDocument+` FROM i`,
		first, first+count, c.agents[at].name)
}

// update changes one row of an agent.
func (c *cluster) update(ctx context.Context, at int) error {
	n := c.updates.Add(1)
	const sql = `UPDATE items SET n = ?, doc = ` + newDocument + ` WHERE worker = ? AND id = ?`
	return c.write(ctx, at, 1, sql, n, c.agents[at].name, c.rowOf(n))
}

// rowOf returns the id of the row that update number n changes.
func (c *cluster) rowOf(n int64) int64 { return n / int64(len(c.agents)) % rowsEach }

// load has the agents make updates at a rate, or as many as they can, and returns how
// many were made once all agents have them.
func (c *cluster) load(ctx context.Context, rate float64, d time.Duration) (made float64, err error) {
	cfg := openloop.Config{Rate: rate, Duration: d, Workers: len(c.agents)}
	sent, err := offer(ctx, cfg, func(ctx context.Context, i uint64, _ time.Time) error {
		return c.update(ctx, int(i)%len(c.agents))
	})
	return float64(sent), errors.Join(err, c.equal(ctx))
}

// equal waits until all agents have the same rows.
func (c *cluster) equal(ctx context.Context) error {
	return await(ctx, "equal rows", func() error {
		first := ""
		for i, a := range c.agents {
			got, err := c.post(ctx, i, "queries", "SELECT count(*), sum(n) FROM items")
			if err != nil {
				return err
			}
			_, got, _ = strings.Cut(got, `"row"`)
			got, _, _ = strings.Cut(got, "}")
			if i == 0 {
				first = got
			}
			if got != first || got == "" {
				return fmt.Errorf("%s has %s, %s has %s", a.name, got, c.agents[0].name, first)
			}
		}
		return nil
	})
}

// write runs one statement, which has to change so many rows.
func (c *cluster) write(ctx context.Context, at, rows int, sql string, args ...any) error {
	got, err := c.post(ctx, at, "transactions", []any{[]any{sql, args}})
	if want := fmt.Sprintf(`"rows_affected":%d,`, rows); err == nil && !strings.Contains(got, want) {
		err = fmt.Errorf("agent %s: want %s, got %s", c.agents[at].name, want, got)
	}
	return err
}

func (a agent) url(what string) string { return "http://" + a.api + "/v1/" + what }

// post returns the answer of an agent.
func (c *cluster) post(ctx context.Context, at int, what string, body any) (string, error) {
	return fetch(ctx, c.client, c.agents[at].url(what), body)
}

// fetch returns the whole answer of real.Call.
func fetch(ctx context.Context, client *http.Client, url string, body any) (string, error) {
	answer, err := real.Call(ctx, client, url, body)
	if err != nil {
		return "", err
	}
	defer answer.Close()
	got, err := io.ReadAll(answer)
	return string(got), err
}

package soak

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	apps     = 50
	machines = 100 // of each worker
	notes    = 100 // rows of a shared table that each worker has written

	// A worker replaces this many machines with one request. Routers and edges remember 16,384 to 32,768
	// departed machines, so their heap rises and falls. That cycle must fit into a third of the run, or it
	// looks like a leak. It takes under three minutes at the fleet's 100 machines a second.
	batch = 10
)

// job is one kind of request that is repeated for the whole run.
type job struct {
	Work
	every time.Duration
	do    func(ctx context.Context, n int) error // n counts the successes, so a request that failed is repeated
}

func (j *job) repeat(ctx context.Context) {
	for tick := time.Tick(j.every); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		call, cancel := context.WithTimeout(ctx, 10*time.Second)
		err := j.do(call, j.Done)
		cancel()
		if err == nil {
			j.Done++
		} else if ctx.Err() == nil {
			j.Failed++
		}
	}
}

// jobs returns the traffic of the fleet. Each job creates as much as it removes. The caller calls
// done after the last request.
func (f *fleet) jobs() (jobs []*job, done func(), err error) {
	var conns []*grpc.ClientConn
	done = func() {
		for _, c := range conns {
			_ = c.Close() // no call is in progress
		}
	}
	add := func(what string, p *process, every time.Duration, do func(context.Context, int) error) {
		jobs = append(jobs, &job{Work: Work{What: what + " at " + p.String()}, every: every, do: do})
	}
	for i, p := range f.all {
		switch p.role {
		case "region":
			conn, err := rpc.DialSocket(p.config.Socket)
			if err != nil {
				done()
				return nil, nil, err
			}
			conns = append(conns, conn)
			add("replace machines", p, 300*time.Millisecond, p.replaceMachines(regionv1.NewRegionServiceClient(conn)))
			add("replace a shared row", p, 300*time.Millisecond, p.replaceNote(i<<32))
			add("subscribe and leave", p, time.Second, p.subscribe)
		case "edge":
			add("resolve an app", p, 200*time.Millisecond, p.resolve)
		case "router":
			add("read the fleet's page", p, 2*time.Second, func(ctx context.Context, _ int) error {
				return p.request(ctx, http.MethodGet, "/api/v1/fleet", "")
			})
		}
	}
	return jobs, done, nil
}

// appOf returns the app of a worker's machine with a number. Every tenth machine is of an app that
// comes and goes, so the directory changes too.
func appOf(n int) string {
	if n%10 == 0 {
		return fmt.Sprint("job-", n/10%apps)
	}
	return fmt.Sprint("app-", n%apps)
}

// replaceMachines publishes a batch of machines with new ids, and withdraws or destroys the oldest batch.
func (p *process) replaceMachines(node regionv1.RegionServiceClient) func(context.Context, int) error {
	id := func(n int) string { return fmt.Sprint(p.host, "-", n) }
	return func(ctx context.Context, round int) error {
		publish, end := &regionv1.PublishRequest{}, &regionv1.WithdrawRequest{}
		for n := round * batch; n < (round+1)*batch; n++ {
			publish.Machines = append(publish.Machines, &regionv1.Machine{
				Id: id(n), App: appOf(n), State: regionv1.MachineState_MACHINE_STATE_STARTED,
				Addresses: []string{fmt.Sprint("192.0.2.", 1+n%250)}, Services: []*regionv1.Service{{Name: "http", Port: 80}},
			})
			if n >= machines {
				end.Ids = append(end.Ids, id(n-machines))
			}
		}
		_, err := node.Publish(ctx, publish)
		if err != nil || len(end.Ids) == 0 {
			return err
		}
		if round%2 == 0 {
			end.Why = regionv1.EndWhy_END_WHY_DESTROYED
		}
		_, err = node.Withdraw(ctx, end)
		return err
	}
}

// replaceNote inserts a shared row with a new key and deletes the oldest, which leaves a tombstone.
func (p *process) replaceNote(first int) func(context.Context, int) error {
	return func(ctx context.Context, n int) error {
		return p.request(ctx, http.MethodPost, "/v1/transactions", fmt.Sprintf(
			`[["INSERT OR REPLACE INTO notes VALUES (?, hex(randomblob(100)))", [%d]], ["DELETE FROM notes WHERE id = ?", [%d]]]`,
			first+n, first+n-notes))
	}
}

// subscribe watches a query that is new to the node, and leaves after its first bytes.
func (p *process) subscribe(ctx context.Context, n int) error {
	return p.request(ctx, http.MethodPost, "/v1/subscriptions", fmt.Sprintf(`"SELECT id FROM notes WHERE id %% 10 = 0 AND id <> %d"`, n))
}

// request reads the beginning of an answer of the HTTP API.
func (p *process) request(ctx context.Context, method, path, body string) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+p.config.HTTP.Listen+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	_, err = io.CopyN(io.Discard, resp.Body, 1)
	return err
}

// resolve asks an edge for an app. A job may have no machine at the moment.
func (p *process) resolve(ctx context.Context, n int) error {
	r := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, p.config.DNS.Listen)
	}}
	_, err := r.LookupIP(ctx, "ip4", appOf(n)+".firebreak.internal.")
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound && n%10 == 0 {
		return nil
	}
	return err
}

package real

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Client asks the nodes of a fleet, as its operator and as their hosts' daemons. It does not know
// which nodes run. Safe for concurrent use.
type Client struct {
	// Set by Open, then constant.
	plan    devfleet.Plan
	conns   map[string]*grpc.ClientConn // by address
	daemons map[string]*grpc.ClientConn // by name of the region node
}

// dial prepares the connections to a node. It does no I/O. Socket is empty if the node has none.
func (c *Client) dial(n devfleet.Node, as *identity.Source, socket string) error {
	conn, err := rpc.Dial(n.GRPC, as, func(id identity.ID) error {
		if id != n.ID() {
			return fmt.Errorf("the peer is %v, want %v", id, n.ID())
		}
		return nil
	})
	if err != nil {
		return err
	}
	c.conns[n.GRPC] = conn
	if socket == "" {
		return nil
	}
	if conn, err = rpc.DialSocket(socket); err == nil {
		c.daemons[n.String()] = conn
	}
	return err
}

func (c *Client) close() (err error) {
	for _, conns := range []map[string]*grpc.ClientConn{c.conns, c.daemons} {
		for _, conn := range conns {
			err = errors.Join(err, conn.Close())
		}
	}
	return err
}

// Plan returns the nodes and their addresses.
func (c *Client) Plan() devfleet.Plan { return c.plan }

// Conn returns a connection to a node, as an operator.
func (c *Client) Conn(n devfleet.Node) *grpc.ClientConn { return c.conns[n.GRPC] }

// Region speaks to a region node as an operator.
func (c *Client) Region(n devfleet.Node) regionv1.RegionServiceClient {
	return regionv1.NewRegionServiceClient(c.Conn(n))
}

// Daemon speaks to a region node as its host's daemon does: over the unix socket.
func (c *Client) Daemon(n devfleet.Node) regionv1.RegionServiceClient {
	return regionv1.NewRegionServiceClient(c.daemons[n.String()])
}

// Global speaks to a global node as an operator.
func (c *Client) Global(n devfleet.Node) globalv1.DirectoryServiceClient {
	return globalv1.NewDirectoryServiceClient(c.Conn(n))
}

// Router speaks to a router as an operator.
func (c *Client) Router(n devfleet.Node) routerv1.RouterServiceClient {
	return routerv1.NewRouterServiceClient(c.Conn(n))
}

// Withheld returns the records that a region node has received and does not show.
func (c *Client) Withheld(ctx context.Context, n devfleet.Node) ([]devfleet.Withheld, error) {
	stream, err := adminv1.NewAdminServiceClient(c.Conn(n)).ListWithheld(ctx, &adminv1.ListWithheldRequest{})
	var out []devfleet.Withheld
	for err == nil {
		var m *adminv1.ListWithheldResponse
		m, err = stream.Recv()
		for _, r := range m.GetRecords() {
			out = append(out, devfleet.Withheld{Table: r.Table, Key: r.Key, Hash: r.Hash, Reason: r.Reason})
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("node %v: list withheld records: %w", n, err)
	}
	return out, nil
}

// Release has a region node judge a withheld record anew.
func (c *Client) Release(ctx context.Context, n devfleet.Node, hash string) error {
	admin := adminv1.NewAdminServiceClient(c.Conn(n))
	if _, err := admin.ReleaseWithheld(ctx, &adminv1.ReleaseWithheldRequest{Hash: hash}); err != nil {
		return fmt.Errorf("node %v: %w", n, err)
	}
	return nil
}

// Call sends a body as JSON, or a GET request if the body is nil. Any status but 200 is an error. The caller
// closes the answer.
func Call(ctx context.Context, client *http.Client, url string, body any) (answer io.ReadCloser, err error) {
	method := http.MethodGet
	var text []byte
	if body != nil {
		method = http.MethodPost
		if text, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, 512)) // the status alone will do
		return nil, fmt.Errorf("%s: %s: %s", url, resp.Status, bytes.TrimSpace(reason))
	}
	return resp.Body, nil
}

// Metrics returns what a node counts, by name with labels, as in
// firebreak_mesh_bytes_sent_total{class="push"}.
func (c *Client) Metrics(ctx context.Context, n devfleet.Node) (map[string]float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Admin+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	// A pooled gzip writer would add 0.8 MB to some measurements of the process's heap.
	req.Header.Set("Accept-Encoding", "identity")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return readMetrics(resp.Body)
}

// maxLine bounds a line of /metrics.
const maxLine = 1 << 20

func readMetrics(r io.Reader) (map[string]float64, error) {
	out := map[string]float64{}
	in := bufio.NewScanner(r)
	in.Buffer(nil, maxLine)
	for in.Scan() {
		line := in.Text()
		at := strings.LastIndexByte(line, ' ')
		if strings.HasPrefix(line, "#") || at < 0 {
			continue
		}
		v, err := strconv.ParseFloat(line[at+1:], 64)
		if err != nil {
			return nil, fmt.Errorf("metric %s: %w", line[:at], err)
		}
		out[line[:at]] = v
	}
	return out, in.Err()
}

// Usage returns the CPU time that a process has used since its start, and its resident
// memory in bytes. Of one that is gone both are zero.
func Usage(pid int) (cpu time.Duration, rss int) {
	var stat procfs.ProcStat
	p, err := procfs.NewProc(pid)
	if err == nil {
		stat, err = p.Stat()
	}
	if err != nil {
		return 0, 0
	}
	return time.Duration(stat.CPUTime() * float64(time.Second)), stat.ResidentMemory()
}

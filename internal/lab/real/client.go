package real

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func (f *Fleet) dial(n lab.Node) (err error) {
	want := n.ID()
	f.conns[n.GRPC], err = rpc.Dial(n.GRPC, f.operator, func(id identity.ID) error {
		if id != want {
			return fmt.Errorf("it is %v, want %v", id, want)
		}
		return nil
	})
	if path := f.paths.socketOf(n); path != "" && err == nil {
		f.conns[path], err = rpc.DialSocket(path)
	}
	return err
}

// Conn returns a connection to a node, as an operator.
func (f *Fleet) Conn(n lab.Node) *grpc.ClientConn { return f.conns[n.GRPC] }

// Region speaks to a region node as an operator.
func (f *Fleet) Region(n lab.Node) regionv1.RegionServiceClient {
	return regionv1.NewRegionServiceClient(f.Conn(n))
}

// Daemon speaks to a region node as its host's daemon does: over the unix socket.
func (f *Fleet) Daemon(n lab.Node) regionv1.RegionServiceClient {
	return regionv1.NewRegionServiceClient(f.conns[f.paths.socketOf(n)])
}

// Global speaks to a global node as an operator.
func (f *Fleet) Global(n lab.Node) globalv1.DirectoryServiceClient {
	return globalv1.NewDirectoryServiceClient(f.Conn(n))
}

// Router speaks to a router as an operator.
func (f *Fleet) Router(n lab.Node) routerv1.RouterServiceClient {
	return routerv1.NewRouterServiceClient(f.Conn(n))
}

// EdgeTLS is the configuration with which a proxy at the edge dials routers.
func (f *Fleet) EdgeTLS() *tls.Config {
	return f.client.Client(identity.HasRole(lab.FleetName, identity.Router))
}

// ProxyTLS is EdgeTLS with a certificate of this name. Routers count all proxies that share a
// certificate as one canary.
func (f *Fleet) ProxyTLS(name string) (*tls.Config, error) {
	id, err := f.Issue(identity.ID{Role: identity.Client, Name: name})
	if err != nil {
		return nil, err
	}
	return id.Client(identity.HasRole(lab.FleetName, identity.Router)), nil
}

// Break gives the program of every region node a bug: it fails on peers' rows
// of app [poison.App]. A process of its own ends, else the store panics.
func (f *Fleet) Break() error {
	if err := os.WriteFile(f.paths.bug(), nil, 0o600); err != nil {
		return fmt.Errorf("break the nodes' program: %w", err)
	}
	return nil
}

// Repair takes the bug away.
func (f *Fleet) Repair() error {
	if err := os.Remove(f.paths.bug()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("repair the nodes' program: %w", err)
	}
	return nil
}

// Withheld returns the records that a region node has received and does not show.
func (f *Fleet) Withheld(ctx context.Context, n lab.Node) ([]lab.Held, error) {
	stream, err := adminv1.NewAdminServiceClient(f.Conn(n)).ListWithheld(ctx, &adminv1.ListWithheldRequest{})
	var out []lab.Held
	for err == nil {
		var m *adminv1.ListWithheldResponse
		m, err = stream.Recv()
		for _, r := range m.GetRecords() {
			out = append(out, lab.Held{Table: r.Table, Key: r.Key, Hash: r.Hash, Reason: r.Reason})
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("node %v: list what is withheld: %w", n, err)
	}
	return out, nil
}

// Release has a region node judge a withheld record anew.
func (f *Fleet) Release(ctx context.Context, n lab.Node, hash string) error {
	if _, err := adminv1.NewAdminServiceClient(f.Conn(n)).ReleaseWithheld(ctx, &adminv1.ReleaseWithheldRequest{Hash: hash}); err != nil {
		return fmt.Errorf("node %v: %w", n, err)
	}
	return nil
}

// Metrics returns what a node counts, by name with labels, as in
// firebreak_mesh_bytes_sent_total{class="push"}.
func (f *Fleet) Metrics(ctx context.Context, n lab.Node) (map[string]float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Admin+"/metrics", nil)
	if err != nil {
		return nil, err
	}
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

package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// joinDirEvery is the time between two readings of the routers' addresses, and between two reports.
const joinDirEvery = 10 * time.Second

// joinDir reads the files that `firebreak run` keeps current in Config.JoinDir. It repeats their names,
// because the packages that write them would add the whole configuration and all alarms to a user's proxy.
// Safe for concurrent use.
type joinDir struct {
	base    string // the path of each file begins with it
	routers atomic.Pointer[routerList]
}

// routerList is the addresses of the routers at one time.
type routerList struct {
	addresses []string
	changed   chan struct{} // closed when the list is replaced
}

// openJoinDir returns nil for an empty dir.
func openJoinDir(dir string) (*joinDir, error) {
	if dir == "" {
		return nil, nil
	}
	d := &joinDir{base: filepath.Join(dir, "tls", "edge")}
	if _, err := os.Stat(d.base + ".pem"); err != nil {
		return nil, fmt.Errorf("%w: JoinDir must be the --dir of 'firebreak join --certificate-only', run by this proxy's user", err)
	}
	d.routers.Store(&routerList{changed: make(chan struct{})})
	return d, nil
}

// homeKey finds the key home of an edge's configuration file.
var homeKey = regexp.MustCompile(`(?m)^[ \t]*home[ \t]*=[ \t]*["']([^"'\n]*)["']`)

// withJoinedHome returns c with the home in the certificate of JoinDir, and an error if Home contradicts it.
// If the certificate leaves the home open, the default is the home in edge.toml, which a renewal will certify.
func (c Config) withJoinedHome() (Config, error) {
	if c.JoinDir == "" {
		return c, nil
	}
	var certified identity.Home
	if chain, err := identity.ReadCerts(filepath.Join(c.JoinDir, "tls", "edge.pem")); err == nil { // New reports the error
		certified = identity.HomeOf(chain[0])
	}
	if err := certified.Check(c.Home); err != nil {
		return c, fmt.Errorf("field Home: %w", err)
	}
	c.Home = cmp.Or(c.Home, certified.Region)
	text, _ := os.ReadFile(filepath.Join(c.JoinDir, "edge.toml")) // a container may get only the directory tls
	if found := homeKey.FindSubmatch(text); found != nil && !certified.Certified {
		c.Home = cmp.Or(c.Home, string(found[1]))
	}
	return c, nil
}

// complete returns cfg with the files and routers of the directory. d may be nil.
func (d *joinDir) complete(cfg Config) Config {
	if d == nil {
		return cfg
	}
	cfg.Cert = d.base + ".pem"
	cfg.Key = d.base + ".key"
	cfg.CA = d.base + "-ca.pem"
	if len(cfg.Routers) == 0 && cfg.RouterList == nil {
		cfg.RouterList = d.routerList
	}
	_ = d.readRouters() // Run logs the error; meanwhile the proxy serves from its last-good file
	return cfg
}

func (d *joinDir) routerList() ([]string, <-chan struct{}) {
	l := d.routers.Load()
	return l.addresses, l.changed
}

// readRouters replaces the list of routers by that in the file. After an error, the list stays.
// Only one goroutine may call it at a time.
func (d *joinDir) readRouters() error {
	path := d.base + ".learned.json"
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var learned struct {
		Routers []string `json:"routers"`
	}
	if err := json.Unmarshal(data, &learned); err != nil {
		return fmt.Errorf("%s is damaged: %w", path, err)
	}
	if len(learned.Routers) == 0 {
		return fmt.Errorf("%s lists no router", path)
	}
	if old := d.routers.Load(); !slices.Equal(old.addresses, learned.Routers) {
		d.routers.Store(&routerList{learned.Routers, make(chan struct{})})
		close(old.changed)
	}
	return nil
}

// followJoinDir keeps the list of routers current until ctx ends. It also repeats the report, because a
// router judges a certificate by the clock in its last report.
func (c *Client) followJoinDir(ctx context.Context) error {
	for failing := false; ; {
		err := c.joined.readRouters()
		if err != nil && !failing {
			c.cfg.Logger.Warn("cannot read the addresses of the routers: keeping the last ones", "err", err)
		}
		failing = err != nil
		select {
		case <-beat.Next(joinDirEvery):
			wakeup.Send(c.reported)
		case <-ctx.Done():
			return nil
		}
	}
}

// joinedReport returns a proxy's own report, which may be nil, with what an edge says about its certificate.
// The fleet needs that to replace its CA, and to notice that nobody renews the certificate.
//
// It adds no time of start. Routers would otherwise take a proxy that drains beside its successor for a clone.
func joinedReport(own *routerv1.EdgeReport, source *identity.Source, now time.Time) *routerv1.EdgeReport {
	r := cmp.Or(proto.CloneOf(own), &routerv1.EdgeReport{})
	r.Permanent = !fleet.IsShortLived(source.ID().Name)
	r.CertificateEndsUnixMs = source.NotAfter().UnixMilli()
	if r.Facts == nil {
		r.Facts = &clusterv1.Facts{}
		for i, text := range r.Alarms { // a router reads only the facts of a report that has some
			r.Facts.Alarms = append(r.Facts.Alarms, &clusterv1.Alarm{Kind: r.AlarmKinds[i], Text: text})
		}
	}
	r.Facts.ClockUnixMs = now.UnixMilli()
	r.Facts.Certificate = source.Facts("")
	chain, _ := source.Chain()
	if leaf := chain[0]; identity.IsIssued(leaf) {
		due := leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore) / 5 * 2) // the latest result of renewal.Due
		r.Facts.Certificate.RenewsUnixMs = due.UnixMilli()
		if now.After(due) {
			r.Facts.Certificate.RenewError = "unknown to this Go proxy: check that the Firebreak process beside it runs, and read that process's log"
		}
	}
	return r
}

package clone

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// life is one process of an edge whose record has the address "old". Its times count from the start of the test.
type life struct {
	address string
	starts  time.Duration
	dies    time.Duration // zero for never
	isCopy  bool          // it must give way
}

// listed returns what a router says of a process. It reports every 10 s, and its connection outlasts it by a minute.
func (l life) listed(zero time.Time) []*routerv1.Namesake {
	now := time.Since(zero)
	if now < l.starts || l.dies > 0 && now > l.dies+time.Minute {
		return nil
	}
	if l.dies > 0 {
		now = min(now, l.dies)
	}
	started := zero.Add(l.starts)
	return []*routerv1.Namesake{{
		Instance:       &clusterv1.Instance{Address: l.address, StartedUnixMs: started.UnixMilli()},
		ReportedUnixMs: started.Add((now - l.starts).Truncate(10 * time.Second)).UnixMilli(),
	}}
}

func TestOfTwoEdgesOnlyTheCopyGivesWay(t *testing.T) {
	for name, lives := range map[string][]life{
		"a copy":                   {{address: "old"}, {address: "new", starts: time.Hour, isCopy: true}},
		"a copy behind one NAT":    {{address: "old"}, {address: "old", starts: time.Hour, isCopy: true}},
		"both start at once":       {{address: "old"}, {address: "new", starts: time.Millisecond, isCopy: true}},
		"the original returns":     {{address: "new", isCopy: true}, {address: "old", starts: time.Hour}},
		"a restart after a crash":  {{address: "old", dies: time.Hour}, {address: "old", starts: time.Hour + time.Second}},
		"a move after a power cut": {{address: "old", dies: time.Hour}, {address: "new", starts: time.Hour + time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				zero := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour+time.Minute)
				defer cancel()
				ended := make(chan struct{})
				var mu sync.Mutex // guards dies
				ask := func(context.Context) ([]*routerv1.Namesake, bool) {
					mu.Lock()
					defer mu.Unlock()
					return append(lives[0].listed(zero), lives[1].listed(zero)...), true
				}
				for i, l := range lives {
					r := Role{Path: filepath.Join(t.TempDir(), "edge.toml"), File: &config.Edge{}}
					if err := r.write(origin{HostKey: "key", SeenAt: "old"}); err != nil {
						t.Fatal(err)
					}
					go func() {
						defer func() { ended <- struct{}{} }()
						time.Sleep(l.starts)
						err := Edge{Role: r, Started: time.Now(), Namesakes: ask}.Watch(ctx)
						if (exit.Code(err) == exit.Config) != l.isCopy || (r.CheckRecord() != nil) != l.isCopy {
							t.Errorf("%+v: got %v, and at its next start %v", l, err, r.CheckRecord())
						}
						if err != nil {
							mu.Lock()
							lives[i].dies = time.Since(zero)
							mu.Unlock()
						}
					}()
				}
				<-ended
				<-ended
			})
		})
	}
}

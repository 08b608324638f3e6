package devfleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// fresh is the greatest age of a region's last confirmation.
const fresh = 15 * time.Second

// directories compares the directory of every global node with the truth, and the shards of
// all global nodes with each other.
func (l *Look) directories(ctx context.Context) []Check {
	all := Ask(ctx, l.World.Plan().Of(Global), l.World.Directory)
	l.braked = map[Listing]bool{}
	for _, d := range all {
		maps.Copy(l.braked, d.View.Braked)
	}
	pairs := 0
	for _, regions := range l.Truth.Edges() {
		pairs += len(regions)
	}
	good := fmt.Sprintf("%d apps, %d (app, region) pairs, every region confirmed", len(l.Truth.Apps()), pairs)
	if len(l.braked) > 0 {
		var list []string
		for h := range l.braked {
			list = append(list, string(h.Region)+"/"+string(h.App))
		}
		slices.Sort(list)
		good += "; held by the brake: " + strings.Join(list, ", ")
	}
	var checks []Check
	for _, d := range all {
		differs := l.directoryDiffers(d.View)
		if d.Err != nil {
			differs = []string{d.Err.Error()}
		} else {
			differs = append(differs, l.lookups(ctx, d.Of, l.Apps)...)
		}
		checks = append(checks, NewCheck("directory "+string(d.Of.Name), differs, good))
	}
	return append(checks, shardsEqual(all))
}

func (l *Look) directoryDiffers(d Directory) (differs []string) {
	want, got := map[string]int{}, map[string]int{}
	for app, regions := range l.Truth.Edges() {
		for region, n := range regions {
			want[string(app)+" in "+string(region)] = int(appreport.ClassOf(n))
		}
	}
	for at, class := range d.Classes {
		key := string(at.App) + " in " + string(at.Region)
		if want[key] > 0 || !l.braked[at] { // a brake may hold the withdrawal
			got[key] = int(class)
		}
	}
	if s := DiffCounts("size class of", want, got); s != "" {
		differs = append(differs, s)
	}
	for _, r := range l.World.Plan().Spec.Regions {
		age, listed := d.Confirmed[r]
		switch {
		case !listed:
			differs = append(differs, fmt.Sprintf("region %s is not listed", r))
		case age < 0 || age > fresh:
			differs = append(differs, fmt.Sprintf("region %s was last confirmed %d ms ago", r, age.Milliseconds()))
		}
	}
	for _, r := range slices.Sorted(maps.Keys(d.Shards)) {
		if shard := d.Shards[r]; shard.Withheld > 0 || shard.Gaps > 0 {
			differs = append(differs, fmt.Sprintf("shard %s: %d records are withheld, %d changesets are missing", r, shard.Withheld, shard.Gaps))
		}
	}
	return differs
}

// shardsEqual checks that all global nodes have the same records.
func shardsEqual(all []Answer[Node, Directory]) Check {
	var differs []string
	roots := map[fleet.Region]string{}
	for _, d := range all {
		if d.Err != nil {
			differs = append(differs, fmt.Sprintf("%v: %v", d.Of, d.Err))
		}
		for r, shard := range d.View.Shards {
			want, ok := roots[r]
			if ok && want != shard.Root {
				differs = append(differs, fmt.Sprintf("%v: shard %s has root hash %s, but another node has %s", d.Of, r, shard.Root, want))
			}
			roots[r] = shard.Root
		}
	}
	return NewCheck("directory equal", differs, fmt.Sprintf("%d global nodes agree on %d shards", len(all), len(roots)))
}

// unknownApp has no machine. A router may say so only in a complete answer.
const unknownApp = "no-such-app"

// router checks the routes of a router, and its answer over all regions.
func (l *Look) router(ctx context.Context, n Node) []Check {
	apps := l.appsToLookUp()
	wrong := append(l.lookups(ctx, n, apps), l.copyDiffers(ctx, n)...)
	checks := []Check{NewCheck("router "+string(n.Name)+" routes", wrong, fmt.Sprintf("%d apps, every answer complete", len(apps)))}
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	machines, err := l.World.Query(ctx, n)
	if errors.Is(err, ErrNotSimulated) {
		return checks
	}
	var differs []string
	if err != nil {
		differs = append(differs, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	if d := l.Truth.Diff(machines); d != "" {
		differs = append(differs, d)
	}
	return append(checks, NewCheck("router "+string(n.Name)+" query", differs, fmt.Sprintf("%d machines across all regions, coverage complete", len(l.Truth))))
}

// maxAbsent is how many apps without machines one look asks a real router about. The router asks the regions
// about each, and answers as incomplete beyond 50 a second.
const maxAbsent = 16

// appsToLookUp returns the apps that run, and some that do not. copyDiffers notices the other ones.
func (l *Look) appsToLookUp() []fleet.App {
	_, counts := l.World.(appCounter)
	running := l.Truth.Edges()
	absent := 0
	apps := slices.DeleteFunc(slices.Clone(l.Apps), func(app fleet.App) bool {
		if len(running[app]) > 0 {
			return false
		}
		absent++
		return counts && absent > maxAbsent
	})
	return append(apps, unknownApp)
}

// appCounter is a world whose routers say how many apps their copy of the directory has in each region.
type appCounter interface {
	CountApps(ctx context.Context, router Node) (map[fleet.Region]int, error)
}

// copyDiffers returns the regions of which a router's copy of the directory has too few or too many apps. Lookups
// do not show too few, because the router asks the regions about an app that its copy lacks.
func (l *Look) copyDiffers(ctx context.Context, n Node) (differs []string) {
	w, ok := l.World.(appCounter)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	got, err := w.CountApps(ctx, n)
	if err != nil {
		return []string{err.Error()}
	}
	want := appsOfRegions(l.Truth)
	braked := map[fleet.Region]int{}
	for at := range l.braked {
		braked[at.Region]++
	}
	for _, r := range l.World.Plan().Spec.Regions {
		if got[r] < want[r] || got[r] > want[r]+braked[r] {
			differs = append(differs, fmt.Sprintf("its copy of the directory has %d apps in %s, want %d", got[r], r, want[r]))
		}
	}
	return differs
}

func appsOfRegions(truth Snapshot) map[fleet.Region]int {
	apps := map[fleet.Region]int{}
	for _, regions := range truth.Edges() {
		for r := range regions {
			apps[r]++
		}
	}
	return apps
}

// lookups looks up apps at a node, and returns the differences from the truth.
func (l *Look) lookups(ctx context.Context, n Node, apps []fleet.App) []string {
	edges := l.Truth.Edges()
	var differs []string
	for _, found := range Ask(ctx, apps, func(ctx context.Context, app fleet.App) (Found, error) { return l.World.Lookup(ctx, n, app) }) {
		wrong := l.foundDiffers(found.Of, edges[found.Of], found.View)
		if found.Err != nil {
			wrong = []string{found.Err.Error()}
		}
		for _, what := range wrong {
			differs = append(differs, fmt.Sprintf("lookup %s: %s", found.Of, what))
		}
	}
	return differs
}

// foundDiffers compares the regions that were found for an app with those where it runs.
func (l *Look) foundDiffers(app fleet.App, runs map[fleet.Region]int, found Found) (differs []string) {
	want, got := map[fleet.Region]int{}, map[fleet.Region]int{}
	for r := range runs {
		want[r] = 1
	}
	for _, r := range found.Regions {
		if want[r] > 0 || !l.braked[Listing{r, app}] {
			got[r]++
		}
	}
	if s := DiffCounts("region", want, got); s != "" {
		differs = append(differs, s)
	}
	if !found.Complete {
		differs = append(differs, "the answer is not complete")
	}
	for _, r := range found.Braked {
		if !l.braked[Listing{r, app}] {
			differs = append(differs, fmt.Sprintf("region %s is shown as held by a brake, but no global node reports that brake", r))
		}
	}
	return differs
}

// IsBraked reports whether a brake holds a withdrawal of an app. Answers about the app are
// incomplete then.
func (l *Look) IsBraked(app fleet.App) bool {
	for h := range l.braked {
		if h.App == app {
			return true
		}
	}
	return false
}

// Listed waits until every global node has a fresh confirmation of each region, and lists at
// least as many apps there as the truth. A person may have published more.
func Listed(ctx context.Context, w World) error {
	for {
		err := unlisted(ctx, w)
		if err == nil {
			return nil
		}
		if w.Wait(ctx, lookEvery) != nil {
			return fmt.Errorf("wait for the directory: %w", err)
		}
	}
}

func unlisted(ctx context.Context, w World) error {
	want := appsOfRegions(w.Truth().Snapshot())
	for _, n := range w.Plan().Of(Global) {
		d, err := w.Directory(ctx, n)
		if err != nil {
			return err
		}
		got := map[fleet.Region]int{}
		for at := range d.Classes {
			got[at.Region]++
		}
		for _, r := range w.Plan().Spec.Regions {
			if age, ok := d.Confirmed[r]; !ok || age < 0 || age > fresh || got[r] < want[r] {
				return fmt.Errorf("%s lists %d of %d apps in %s, last confirmed %v ago", n.Name, got[r], want[r], r, age)
			}
		}
	}
	return nil
}

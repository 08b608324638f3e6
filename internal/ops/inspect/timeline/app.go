package timeline

import (
	"context"
	"fmt"
	"net/url"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

const (
	pollEvery    = 3 * time.Second // between two requests for an app's history, while it is followed
	maxNotedGaps = 3               // of one region
)

// regionChanges remembers what was emitted of the history that regions keep of an app. Their times come
// from the gateways' clocks, so they have no bearing on the router's changes.
type regionChanges struct {
	fromMS  int64                        // as in the query; constant
	last    map[[2]string]history.Change // by region and type
	failure map[string]bool              // the regions whose failure was noted; "" is the router
	read    bool                         // a router has answered
}

// isFromRegions reports whether an app's change comes only with the history of its regions.
func isFromRegions(c history.Change) bool {
	return c.What == "health" || c.What == "deploy" || c.What == "region"
}

// askRegions asks a router for the history that the regions have of the app. It takes at most half of
// the client's time, because the router's own changes are worth having without it.
func (r *reader) askRegions(ctx context.Context, router routerAPI) (answer history.AppHistory, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout()/2)
	defer cancel()
	err = router.Get(ctx, fmt.Sprintf("apps/%s/history?from=%d", url.PathEscape(r.App), r.regions.fromMS), &answer)
	return answer, err
}

// newRegionChanges returns the changes in a result of askRegions that it has not returned before, and
// notes what the result lacks.
func (r *reader) newRegionChanges(answer history.AppHistory, err error) (out []history.Change) {
	r.noteFailure("", err != nil, "health, deploys and other events of the app are missing: "+status.Convert(err).Message())
	if err != nil {
		return nil
	}
	r.noteRegions(answer)
	for _, c := range answer.Changes {
		if !isFromRegions(c) || r.Region != "" && c.Region != r.Region {
			continue
		}
		// Another gateway or router gives the last change a slightly different time.
		last := r.regions.last[[2]string{c.Region, c.What}]
		if c.AtMS <= last.AtMS {
			continue
		}
		r.regions.last[[2]string{c.Region, c.What}] = c
		if c.Text != last.Text || c.AtMS-last.AtMS > maxClockGap.Milliseconds() {
			out = append(out, c)
		}
	}
	return out
}

// noteFailure notes a failure once while it lasts.
func (r *reader) noteFailure(region string, fails bool, text string) {
	if fails && !r.regions.failure[region] {
		r.Note("%s", text)
	}
	r.regions.failure[region] = fails
}

// noteNothing notes that the app has no changes. That is unknown if a part of its history is missing,
// which has its own note.
func (r *reader) noteNothing() {
	for _, fails := range r.regions.failure {
		if fails {
			return
		}
	}
	scope := r.App
	if r.Region != "" {
		scope += " in region " + r.Region
	}
	if r.Since > 0 {
		scope += " since " + Time(r.regions.fromMS)
	}
	r.Note("nothing is recorded for app %s; 'firebreak app list' shows the apps that run", scope)
}

// noteRegions notes the regions that did not answer, and the gaps in the first answer.
func (r *reader) noteRegions(answer history.AppHistory) {
	wanted := func(region string) bool { return r.Region == "" || r.Region == region }
	for _, part := range answer.Coverage {
		text := fmt.Sprintf("health and deploys in region %s may be missing (%v)", part.Region, part.State)
		if part.Detail != "" {
			text += ": " + part.Detail
		}
		r.noteFailure(string(part.Region), wanted(string(part.Region)) && !part.State.Covered(), text)
	}
	if r.regions.read {
		return
	}
	r.regions.read = true
	if !answer.Complete && coverage.Covered(answer.Coverage) == len(answer.Coverage) {
		r.Note("regions may be missing: no global node confirms the router's list of regions")
	}
	for _, region := range answer.Regions {
		if wanted(region.Region) && (len(region.Periods) > 0 || !r.regions.failure[region.Region]) {
			r.noteRegionGaps(region, answer.FromMS)
		}
	}
}

func (r *reader) noteRegionGaps(region history.AppRegion, fromMS int64) {
	gaps := region.Gaps
	if len(gaps) > 0 && gaps[0].FromMS == fromMS {
		r.Note("the history of region %s begins at %s", region.Region, Time(gaps[0].ToMS))
		gaps = gaps[1:]
	}
	if earlier := len(gaps) - maxNotedGaps; earlier > 1 {
		r.Note("the history of region %s has %d gaps until %s", region.Region, earlier, Time(gaps[earlier-1].ToMS))
		gaps = gaps[earlier:]
	}
	for _, gap := range gaps {
		r.Note("the history of region %s has a gap from %s to %s", region.Region, Time(gap.FromMS), Time(gap.ToMS))
	}
	if region.ThinnedUntilMS > 0 {
		r.Note("region %s had too many changes to keep: some until %s may be missing", region.Region, Time(region.ThinnedUntilMS))
	}
}

// pollRegions emits the new changes of the app's regions until ctx ends. It holds emitting while it
// uses the reader.
func (r *reader) pollRegions(ctx context.Context, router routerAPI, emitting sync.Locker) error {
	for backoff.Wait(ctx, pollEvery) == nil {
		answer, err := r.askRegions(ctx, router)
		if ctx.Err() != nil {
			break
		}
		emitting.Lock()
		err = r.emitAll(r.newRegionChanges(answer, err))
		emitting.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) emitAll(changes []history.Change) error {
	for _, c := range changes {
		if err := r.Emit(c); err != nil {
			return err
		}
	}
	return nil
}

package router

import (
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// Limits of a client that watches all apps. The one for a region keeps a region that
// invents apps from crowding out the others, and leaves room at its gateway for apps that
// clients watch by name.
const (
	maxAppsOfRegion = 10_000
	maxAllApps      = 50_000
)

// addNewApps starts to watch the apps that a change has brought into the directory, if the
// client watches all apps.
func (w *clientWatch) addNewApps(p directoryChange) {
	if !w.notifier.allApps {
		return
	}
	if w.hasTooManyApps(p.region) {
		w.leftOut[p.region] = true
		return
	}
	var apps []fleet.App
	if p.app == "" {
		apps = w.directory.apps(p.region)
	} else if w.appStatus(p.region, p.app).Class > 0 {
		apps = []fleet.App{p.app}
	}
	for _, app := range apps {
		if w.core.Watches(app) {
			continue
		}
		if w.core.AppCount() >= maxAllApps {
			w.leftOut[p.region] = true
			return
		}
		if w.add(app); w.core.Watches(app) {
			w.implicit[app] = true
		}
	}
}

// updateAllApps adds apps that a limit had kept out, and notes whether an app may be
// missing.
func (w *clientWatch) updateAllApps() {
	regions := w.directory.names()
	if !w.notifier.allApps || len(regions) == 0 {
		return
	}
	complete := coverage.Complete(nil, w.listAge())
	for _, region := range regions {
		if w.hasTooManyApps(region) {
			w.leftOut[region] = true
		} else if w.leftOut[region] && w.core.AppCount() < maxAllApps {
			delete(w.leftOut, region)
			w.addNewApps(directoryChange{region: region})
		}
		complete = complete && !w.leftOut[region] && w.appStatus(region, "").MayPrune()
	}
	for _, p := range w.notifier.takeChanges() { // apps that came before the regions confirmed them
		w.recheck(p)
	}
	w.core.UpdateAllApps(complete, w.directory.now())
}

// makeImplicit handles remove_app of a client that watches all apps: the app stays until it has
// left the fleet.
func (w *clientWatch) makeImplicit(app fleet.App) error {
	if len(w.implicit) >= maxAllApps+maxWatchApps {
		return status.Errorf(codes.ResourceExhausted, "more than %d apps on one watch", len(w.implicit))
	}
	if w.core.Watches(app) {
		w.implicit[app] = true
		w.dropIfLeft(app)
	}
	return nil
}

// dropIfLeft ends the watch of an app that the client has not added by name, once it has no
// machine and the directory has it in no region. It does not wait until every region is
// covered: such apps would pile up while a region is silent.
func (w *clientWatch) dropIfLeft(app fleet.App) {
	runs := func(st directory.AppStatus) bool { return st.Class > 0 }
	if !w.implicit[app] || !w.core.IsEmpty(app) || slices.ContainsFunc(w.directory.appStatuses(app), runs) {
		return
	}
	w.remove(app)
	w.core.SendLeft(app)
}

func (s *service) hasTooManyApps(region fleet.Region) bool {
	_, apps := s.directory.record(region)
	return apps > maxAppsOfRegion
}

// tooManyAppsAlarm returns an alarm if a client that watches all apps does not get all, or
// "".
func (s *service) tooManyAppsAlarm() string {
	if !slices.ContainsFunc(s.notifiers.list(), func(n *notifier) bool { return n.allApps }) {
		return ""
	}
	const remedy = `: edges with apps = ["*"] keep the apps that they have, and get no further ones; list their apps by name`
	var large []string
	for _, region := range s.directory.names() {
		if s.hasTooManyApps(region) {
			large = append(large, string(region))
		}
	}
	if len(large) > 0 {
		return fmt.Sprintf("more than %d apps run in %s", maxAppsOfRegion, trouble.JoinNames(large)) + remedy
	}
	if slices.ContainsFunc(s.notifiers.list(), func(n *notifier) bool { return n.allApps && n.appCount() >= maxAllApps }) {
		return fmt.Sprintf("the fleet has more than %d apps", maxAllApps) + remedy
	}
	return ""
}

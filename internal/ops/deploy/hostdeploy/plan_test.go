package hostdeploy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const (
	needsMigration = `, "depends_on": {"migrate": {"condition": "service_completed_successfully", "required": true}}`
	needsDatabase  = `"depends_on": {"db": {"condition": "service_healthy", "required": true}}`
	hasVolume      = `"volumes": [{"type": "volume", "source": "data"}]`
)

func TestARefusalChangesNothing(t *testing.T) {
	keys := func(more string) func(*host) {
		return func(h *host) { maps.Copy(h.services["web"], h.parse(more)) }
	}
	top := func(more string) func(*host) {
		return func(h *host) { maps.Copy(h.top, h.parse(more)) }
	}
	for want, changes := range map[string][]func(*host){
		"has a fixed host port":           {keys(`"ports": [{"published": "80"}]`)},
		"has a fixed address":             {keys(`"networks": {"default": {"ipv4_address": "10.0.0.2"}}`)},
		"has a container_name":            {keys(`"container_name": "web"`)},
		"uses the host's network":         {keys(`"network_mode": "host"`)},
		"shares a namespace":              {keys(`"network_mode": "service:vpn"`)},
		"replace both":                    {func(h *host) { h.define("sidecar", "v1", `"pid": "service:web"`) }},
		"has 0 replicas":                  {keys(`"deploy": {"replicas": 0}`)},
		"has pre_start hooks":             {keys(`"pre_start": [{"command": ["migrate"]}]`)},
		"has a provider":                  {keys(`"provider": {"type": "cloud"}`)},
		"its pull_policy is never":        {keys(`"pull_policy": "never"`), func(h *host) { delete(h.images, "shop-web") }},
		"the network default has changed": {top(`"networks": {"default": {"name": "shop_default", "labels": {"a": "b"}}}`)},
		"default has changed: undo that":  {top(`"networks": {"default": {"name": "renamed"}}`)},
		"create the external network":     {top(`"networks": {"default": {"name": "other", "external": true}}`)},
		"create the external volume":      {keys(hasVolume), top(`"volumes": {"data": {"name": "other", "external": true}}`)},
		"the volume data has changed": {keys(hasVolume), top(`"volumes": {"data": {"name": "shop_data"}}`), func(h *host) {
			h.volumes["shop_data"] = map[string]string{composeLabel + "project": "shop", composeLabel + "config-hash": "earlier"}
		}},
	} {
		for _, check := range []bool{false, true} {
			onHost(t, func(h *host) {
				h.define("migrate", "completes", "")
				h.define("web", "v2", web+needsMigration)
				for _, change := range changes {
					change(h)
				}
				h.deploy(Request{Services: []string{"web"}, Check: check}).fails(want)
				h.did("")
				h.has("web", "v1")
			})
		}
	}
}

func TestACheckChangesNothing(t *testing.T) {
	onHost(t, func(h *host) {
		h.define("web", "v2", `"ports": [{"published": "8000-8009"}], "pull_policy": "always"`)
		h.deploy(Request{Check: true}).succeeds()
		h.did("")
	})
}

func TestImagesAreFetchedAsThePolicySaysBeforeAMigration(t *testing.T) {
	for _, c := range []struct{ keys, local, remote, want string }{
		{``, "v2", "v3", ""},
		{``, "", "v3", "pull web; "},
		{`, "pull_policy": "always"`, "v2", "v3", "pull web; "},
		{`, "pull_policy": "build", "build": {}`, "v2", "v3", "build web; "},
		{`, "build": {}`, "", "", "build web; "},
	} {
		onHost(t, func(h *host) {
			h.define("migrate", "completes", "")
			h.define("web", c.local, web+needsMigration+c.keys)
			h.registry["shop-web"] = c.remote
			h.deploy(named("web")).succeeds()
			if got := strings.Join(h.events, "; "); !strings.HasPrefix(got, c.want+"start shop-migrate-1; share 5;") {
				h.t.Errorf("%+v: %s", c, got)
			}
		})
	}
}

func TestDependenciesStartInOrderAndRunningOnesStay(t *testing.T) {
	onHost(t, func(h *host) {
		h.define("db", "healthy", hasVolume)
		h.define("migrate", "completes", needsDatabase)
		h.define("web", "exits", web+needsMigration)
		h.deploy(named("web")).fails("going back undoes no migration")
		h.did("start shop-db-1; start shop-migrate-1; share 5; start shop-web-2")

		h.images["shop-db"] = "newer"
		h.images["shop-migrate"] = "exits"
		h.deploy(named("web")).fails("shop-migrate-1 has exited with 1", "log of exits")
		h.did("start shop-migrate-1")

		h.deploy(Request{Services: []string{"web"}, NoMigrate: true}).fails("shop-web-2 has exited")
		h.did("share 5; start shop-web-2")

		h.find("shop-db-1").health = "unhealthy"
		h.deploy(named("web")).fails("migrate depends on db: db passes no HEALTHCHECK")
		h.did("")
	})
}

func TestADatabaseIsNeverDoubledByAccident(t *testing.T) {
	onHost(t, func(h *host) {
		h.runs("db", "healthy", hasVolume)
		h.deploy(Request{}).succeeds("db: has not changed", "web: deployed")

		h.images["shop-db"] = "newer"
		h.deploy(named("db")).fails("--share-volumes")
		h.deploy(Request{}).fails("--share-volumes", "name the other services")
		h.did("")

		h.define("web", "v3", web+", "+needsDatabase)
		h.deploy(Request{}).succeeds("db: has changed, but stays as it is", "web: deployed")
		h.has("db", "healthy")

		h.deploy(Request{ShareVolumes: []string{"web"}}).succeeds("db: has changed, but stays as it is")
		h.deploy(named("db")).fails("--share-volumes db ")
		h.deploy(Request{Services: []string{"db"}, ShareVolumes: []string{"db"}}).succeeds()
		h.has("db", "newer")
	})
}

func TestWithoutANameOnlyWhatHasChangedIsDeployed(t *testing.T) {
	onHost(t, func(h *host) {
		h.images["shop-web"] = "v1"
		h.runs("cache", "v1", "")
		h.runs("jobs", "v1", "")
		h.define("jobs", "v1", `"environment": {"A": "b"}`)
		h.define("api", "v1", web)
		h.define("job", "completes", "")
		if p := h.deploy(Request{}).succeeds("no other healthy machine", "cache: has not changed", "web: has not changed"); fmt.Sprint(p.result.Changed) != "[api job jobs]" {
			h.t.Error(p.result.Changed, p.output)
		}
		h.has("api", "v1")
	})
}

func TestAFailureLeavesTheServicesBeforeItAndNamesTheWayBack(t *testing.T) {
	onHost(t, func(h *host) {
		h.runs("api", "v1", web)
		h.runs("jobs", "v1", "")
		h.images["shop-api"] = "500"
		p := h.deploy(named("web", "api", "jobs")).fails("To take it back: firebreak deploy --rollback web")
		h.has("web", "v2")
		h.has("api", "v1")
		if !slices.Equal(p.result.Changed, []string{"web"}) || h.find("shop-jobs-1") == nil {
			h.t.Error(p.result.Changed, h.events)
		}
		h.deploy(Request{Services: p.result.Changed, Rollback: true}).succeeds()
		h.has("web", "v1")
	})
}

func TestARollbackNeedsNeitherTheTagNorTheFile(t *testing.T) {
	onHost(t, func(h *host) {
		const secret = `, "secrets": [{"source": "key"}]`
		h.runs("web", "v1", web+secret+`, "environment": {"PASSWORD": "old"}`)
		h.deploy(Request{Rollback: true}).fails("no deploy on this worker has kept a release of shop")
		h.define("web", "v2", web+secret+`, "environment": {"PASSWORD": "new"}, "scale": 2`)
		h.deploy(named("web")).succeeds()
		if again := h.deploy(named("web")).succeeds(); len(again.result.Changed) > 0 {
			h.t.Error("the same release counts as a change")
		}
		if labels := fmt.Sprint(h.volumes); strings.Contains(labels, "PASSWORD") {
			h.t.Errorf("a label has the secret: %s", labels)
		}

		h.lacksVariable = true
		h.boxes = slices.DeleteFunc(h.boxes, func(b *box) bool { return b.status != "running" }) // docker container prune
		h.deploy(Request{Rollback: true, Services: []string{"api"}}).fails("kept a release of api")
		h.deploy(Request{Rollback: true}).succeeds("undoes no migration")
		h.has("web", "v1")
		if b := h.of("web")[0]; fmt.Sprint(b.env, b.files) != "map[PASSWORD:old] map[/run/secrets/key:key of v1]" {
			h.t.Errorf("the container is %+v", *b)
		}
		h.deploy(Request{Rollback: true}).succeeds("already runs the kept release")
		h.did("")

		clear(h.images)
		h.deploy(Request{Rollback: true, Check: true}).fails("has been removed")
	})
}

func TestARollbackAfterADeployThatWentBackKeepsTheGoodRelease(t *testing.T) {
	onHost(t, func(h *host) {
		h.deploy(named("web")).succeeds()
		h.images["shop-web"] = "500"
		h.deploy(named("web")).fails("the release is worse")
		h.deploy(Request{Rollback: true}).succeeds("already runs the kept release")
		h.has("web", "v2")
	})
}

func TestARollbackWithoutANameTakesOnlyTheLastDeployBack(t *testing.T) {
	onHost(t, func(h *host) {
		h.deploy(named("web")).succeeds()
		for _, service := range []string{"jobs", "api"} {
			h.runs(service, "v1", "")
			h.images["shop-"+service] = "v2"
		}
		h.deploy(named("jobs", "api")).succeeds()
		if p := h.deploy(Request{Rollback: true}).succeeds(); fmt.Sprint(p.result.Changed) != "[api jobs]" {
			h.t.Error(p.result.Changed)
		}
		h.has("web", "v2")
	})
}

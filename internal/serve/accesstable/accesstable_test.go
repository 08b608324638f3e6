package accesstable_test

import (
	"slices"
	"strings"
	"testing"

	_ "google.golang.org/grpc/health/grpc_health_v1"
	_ "google.golang.org/grpc/reflection/grpc_reflection_v1"
	_ "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	_ "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

var everyRole = []identity.Role{
	identity.Node, identity.Gateway, identity.Global, identity.Router, identity.Operator, identity.Client, accesstable.Local,
}

// methods lists every method of every server.
func methods() map[string]bool {
	out := map[string]bool{}
	protoregistry.GlobalFiles.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			s := f.Services().Get(i)
			for j := range s.Methods().Len() {
				out["/"+string(s.FullName())+"/"+string(s.Methods().Get(j).Name())] = true
			}
		}
		return true
	})
	return out
}

// want is written by hand. The test fails for a new method until someone has
// decided who may call it.
var want = map[string]string{
	"/firebreak.region.v1.RegionService/Publish":         "operator local",
	"/firebreak.region.v1.RegionService/PublishStream":   "operator local",
	"/firebreak.region.v1.RegionService/EndBoot":         "operator local",
	"/firebreak.region.v1.RegionService/Withdraw":        "operator local",
	"/firebreak.region.v1.RegionService/Reconcile":       "operator local",
	"/firebreak.region.v1.RegionService/DrainMachines":   "operator local",
	"/firebreak.region.v1.RegionService/ShareMachines":   "operator local",
	"/firebreak.region.v1.RegionService/Move":            "operator local",
	"/firebreak.region.v1.RegionService/Destroy":         "operator local",
	"/firebreak.region.v1.RegionService/Instructions":    "operator local",
	"/firebreak.region.v1.RegionService/ReportProblems":  "operator local",
	"/firebreak.region.v1.RegionService/SetHealth":       "operator local",
	"/firebreak.region.v1.RegionService/SetWorker":       "operator local",
	"/firebreak.region.v1.RegionService/CountMachines":   "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/GetMachine":      "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/ListMachines":    "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/GetAppHistory":   "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/Query":           "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/WatchQuery":      "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/Exec":            "operator local",
	"/firebreak.region.v1.RegionService/Wait":            "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/Watch":           "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/Status":          "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/ReportContact":   "router",
	"/firebreak.region.v1.RegionService/AskEdges":        "operator local",
	"/firebreak.region.v1.RegionService/ListEdges":       "operator local",
	"/firebreak.region.v1.RegionService/Admit":           "client",
	"/firebreak.region.v1.RegionService/AnswerQuestions": "client",
	"/firebreak.region.v1.RegionService/PlanSchema":      "operator local",
	"/firebreak.region.v1.RegionService/ApplySchema":     "operator local",
	"/firebreak.region.v1.RegionService/AddSchema":       "operator local",
	"/firebreak.region.v1.RegionService/RestoreTables":   "operator local",
	"/firebreak.region.v1.RegionService/Recover":         "operator",
	"/firebreak.region.v1.RegionService/PrepareReseed":   "operator",
	"/firebreak.region.v1.RegionService/Reseed":          "operator",
	"/firebreak.region.v1.RegionService/SchemaStatus":    "node gateway router operator client local",
	"/firebreak.region.v1.RegionService/SchemaHistory":   "node gateway router operator client local",

	"/firebreak.global.v1.ReportService/Report":            "node gateway",
	"/firebreak.global.v1.DirectoryService/Watch":          "router operator client",
	"/firebreak.global.v1.DirectoryService/Lookup":         "router operator client",
	"/firebreak.global.v1.DirectoryService/ListRegions":    "router operator client",
	"/firebreak.global.v1.DirectoryService/Status":         "global router operator client",
	"/firebreak.global.v1.OperatorService/AddRegion":       "operator",
	"/firebreak.global.v1.OperatorService/RemoveRegion":    "operator",
	"/firebreak.global.v1.OperatorService/ReleaseRegion":   "operator",
	"/firebreak.global.v1.OperatorService/SetRegion":       "operator",
	"/firebreak.global.v1.OperatorService/DecideRoute":     "operator",
	"/firebreak.global.v1.OperatorService/DrainRegion":     "operator",
	"/firebreak.global.v1.OperatorService/RaiseGeneration": "operator",

	"/firebreak.router.v1.RouterService/ListAppHealth": "node gateway router operator client",

	"/firebreak.router.v1.RouterService/Lookup":        "node gateway router operator client",
	"/firebreak.router.v1.RouterService/Query":         "node gateway router operator client",
	"/firebreak.router.v1.RouterService/Watch":         "node gateway router operator client",
	"/firebreak.router.v1.RouterService/ListRegions":   "node gateway router operator client",
	"/firebreak.router.v1.RouterService/Status":        "node gateway router operator client",
	"/firebreak.router.v1.RouterService/Fleet":         "node gateway global router operator client",
	"/firebreak.router.v1.RouterService/ListCanaries":  "node gateway router operator client",
	"/firebreak.router.v1.RouterService/ReleaseHold":   "operator",
	"/firebreak.router.v1.RouterService/ReportStop":    "node gateway",
	"/firebreak.router.v1.RouterService/Forget":        "global router operator client",
	"/firebreak.router.v1.RouterService/DenyHold":      "operator",
	"/firebreak.router.v1.RouterService/ListNamesakes": "client",
	"/firebreak.router.v1.RouterService/GetRoutes":     "router operator",

	"/firebreak.router.v1.RouterService/ExchangeAcmeEdges": "client",
	"/firebreak.router.v1.RouterService/ListRouteSettings": "client",

	"/firebreak.admin.v1.AdminService/Info":     "operator local",
	"/firebreak.admin.v1.AdminService/Switches": "operator local",
	"/firebreak.admin.v1.AdminService/Debug":    "operator local",

	"/firebreak.admin.v1.AdminService/ListWithheld":    "operator local",
	"/firebreak.admin.v1.AdminService/ShowWithheld":    "operator local",
	"/firebreak.admin.v1.AdminService/ReleaseWithheld": "operator local",
	"/firebreak.admin.v1.AdminService/DiscardWithheld": "operator local",
	"/firebreak.admin.v1.AdminService/Verify":          "operator local",
	"/firebreak.admin.v1.AdminService/EvictWorker":     "node gateway global operator local",

	"/firebreak.pool.v1.PoolService/WatchPools":   "", // only an edge serves it, to its own host and without certificates
	"/firebreak.pool.v1.PoolService/ReportCounts": "",

	"/grpc.health.v1.Health/Check":                                   "node gateway global router operator client local",
	"/grpc.health.v1.Health/List":                                    "node gateway global router operator client local",
	"/grpc.health.v1.Health/Watch":                                   "node gateway global router operator client local",
	"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      "node gateway global router operator client local",
	"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": "node gateway global router operator client local",
}

func TestEveryMethodHasItsCallers(t *testing.T) {
	all := methods()
	for m := range all {
		if _, ok := want[m]; !ok {
			t.Errorf("%s: nobody has decided who may call it", m)
		}
	}
	for m, callers := range want {
		if !all[m] {
			t.Errorf("%s does not exist", m)
		}
		var allowed []string
		for _, r := range everyRole {
			if accesstable.Allowed(r, m) {
				allowed = append(allowed, accesstable.RoleName(r))
			}
		}
		if got := strings.Join(allowed, " "); got != callers {
			t.Errorf("%s: callers %q, want %q", m, got, callers)
		}
	}
}

func TestWhatNoRuleNamesIsRefused(t *testing.T) {
	for _, m := range []string{
		"", "/", "//", "/x/Y", "Publish", "/firebreak.region.v1.RegionService", "/firebreak.region.v1.RegionService/",
		"/firebreak.region.v1.RegionServiceX/Publish", "/firebreak.global.v1.ReportServiceX/Report",
	} {
		for _, r := range everyRole {
			if accesstable.Allowed(r, m) {
				t.Errorf("%q allowed to %s", m, accesstable.RoleName(r))
			}
		}
	}
	for m := range methods() {
		if accesstable.Allowed(0, m) || accesstable.Allowed(99, m) {
			t.Errorf("%s allowed to a role that is none", m)
		}
	}
}

func TestNoCertificateIsLocal(t *testing.T) {
	id := identity.ID{Fleet: "f", Role: accesstable.Local, Name: "local"}
	if id.Check() == nil {
		t.Error("the local role passes as one of a certificate")
	}
}

// The error names the role and the listener.
func TestHandshakeLetsInOnlyWhoHasBusinessThere(t *testing.T) {
	const fleet = "acme"
	servers := map[string]identity.ID{
		"region": {Fleet: fleet, Role: identity.Node, Region: "iad", Name: "s"},
		"global": {Fleet: fleet, Role: identity.Global, Name: "s"},
		"router": {Fleet: fleet, Role: identity.Router, Name: "s"},
		"edge":   {Fleet: fleet, Role: identity.Client, Name: "s"},
	}
	for _, c := range []struct {
		caller identity.ID
		at     []string
	}{
		{identity.ID{Fleet: fleet, Role: identity.Node, Region: "iad", Name: "c"}, []string{"region", "global", "router", "edge"}},
		{identity.ID{Fleet: fleet, Role: identity.Node, Region: "ams", Name: "c"}, []string{"global", "router", "edge"}},
		{identity.ID{Fleet: fleet, Role: identity.Gateway, Region: "iad", Name: "c"}, []string{"region", "global", "router", "edge"}},
		{identity.ID{Fleet: fleet, Role: identity.Gateway, Region: "ams", Name: "c"}, []string{"global", "router", "edge"}},
		{identity.ID{Fleet: fleet, Role: identity.Global, Name: "c"}, []string{"global", "router"}},
		{identity.ID{Fleet: fleet, Role: identity.Router, Name: "c"}, []string{"region", "global", "router", "edge"}},
		{identity.ID{Fleet: fleet, Role: identity.Operator, Name: "c"}, []string{"region", "global", "router", "edge"}},
		{identity.ID{Fleet: fleet, Role: identity.Client, Name: "c"}, []string{"region", "global", "router", "edge"}},
		{identity.ID{Fleet: fleet, Role: accesstable.Local, Name: "c"}, nil},
		{identity.ID{Fleet: "other", Role: identity.Operator, Name: "c"}, nil},
	} {
		for name, self := range servers {
			err := accesstable.Accept(self)(c.caller)
			if got := err == nil; got != slices.Contains(c.at, name) {
				t.Errorf("%v at %s: let in %v (%v)", c.caller, name, got, err)
			}
		}
	}
}

// Package accesstable holds the access table: which roles may connect to each
// listener, and which of them may call each gRPC method. A method without a
// rule is refused. docs/reference/access.md is generated from this table.
package accesstable

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// Local is the role of callers on the unix socket, whom the mode of the
// socket's file admits. No certificate can have this role.
const Local identity.Role = 0xff

// Rule permits roles to call one method, or all methods of a service that have
// no rule of their own.
type Rule struct {
	Service string // full name
	Method  string // empty: every other method of the service
	Roles   []identity.Role
	Why     string // reason for the rule
}

// Listener permits roles to connect to one kind of listener.
type Listener struct {
	Name  string // role of the process that listens
	Roles []identity.Role
	// OwnRegion also requires that a node or gateway belongs to the region of the
	// listener.
	OwnRegion bool
}

// Services that gRPC defines.
const (
	health     = "grpc.health.v1.Health"
	reflection = "grpc.reflection.v1.ServerReflection"
	reflectOld = "grpc.reflection.v1alpha.ServerReflection"
)

// rules is constant after initialization.
var rules = makeRules()

// Table returns the rules, in the order of the generated document.
func Table() []Rule { return slices.Clone(rules) }

func makeRules() []Rule {
	const (
		region = "firebreak.region.v1.RegionService"
		global = "firebreak.global.v1."
		router = "firebreak.router.v1.RouterService"
		issuer = "firebreak.issuer.v1.IssuerService"
		finder = "firebreak.issuer.v1.FinderService"
		admin  = "firebreak.admin.v1.AdminService"
	)
	const write = "writes on behalf of the node's worker"
	writers := []identity.Role{identity.Operator, Local}
	readers := []identity.Role{identity.Node, identity.Gateway, identity.Router, identity.Operator, identity.Client, Local}
	edges := []identity.Role{identity.Node, identity.Gateway, identity.Router, identity.Operator, identity.Client}
	directory := []identity.Role{identity.Router, identity.Operator, identity.Client}
	forgetters := []identity.Role{identity.Global, identity.Router, identity.Operator, identity.Client}
	evictors := []identity.Role{identity.Node, identity.Gateway, identity.Global, identity.Operator, Local}
	processes := []identity.Role{identity.Node, identity.Gateway, identity.Global, identity.Router, identity.Client}
	everyone := []identity.Role{identity.Node, identity.Gateway, identity.Global, identity.Router, identity.Operator, identity.Client, Local}
	return []Rule{
		{region, "Publish", writers, write},
		{region, "PublishStream", writers, write},
		{region, "Withdraw", writers, write},
		{region, "EndBoot", writers, write},
		{region, "Reconcile", writers, write},
		{region, "DrainMachines", writers, write},
		{region, "ShareMachines", writers, write},
		{region, "Move", writers, write},
		{region, "Destroy", writers, "destroys a machine on every worker of its region"},
		{region, "Instructions", writers, "streams instructions to the worker daemon"},
		{region, "ReportProblems", writers, "raises alarms on behalf of the worker daemon"},
		{region, "SetHealth", writers, write},
		{region, "SetWorker", writers, write},
		{region, "Exec", writers, write},
		{region, "RestoreTables", writers, "returns users' tables to a checkpoint"},
		{region, "PlanSchema", writers, write},
		{region, "ApplySchema", writers, "changes the tables of a whole region"},
		{region, "AddSchema", writers, "changes the tables of a whole region"},
		{region, "Recover", []identity.Role{identity.Operator}, "restores lost data, or gives it up"},
		{region, "PrepareReseed", []identity.Role{identity.Operator}, "reads a checkpoint of the whole region"},
		{region, "Reseed", []identity.Role{identity.Operator}, "replaces the whole region's data with a checkpoint"},
		{region, "ReportContact", []identity.Role{identity.Router}, "lets silent short-lived hosts expire"},
		{region, "AskEdges", writers, "sends a question to all nodes and edges of a region"},
		{region, "ListEdges", writers, "asks the routers with the node's certificate"},
		{region, "AnswerQuestions", []identity.Role{identity.Client}, "an edge says which machines it serves"},
		{region, "Admit", []identity.Role{identity.Client}, "an edge gets through the firewall of the host's containers"},
		{region, "", readers, "reads"},
		{global + "ReportService", "", []identity.Role{identity.Node, identity.Gateway}, "a gateway reports for its own region"},
		{global + "DirectoryService", "Status", append(slices.Clone(directory), identity.Global), "a joining global node checks its own state"},
		{global + "DirectoryService", "", directory, "reads the directory"},
		{global + "OperatorService", "", []identity.Role{identity.Operator}, "changes the list of regions, and where a host name leads"},
		{issuer, "FollowRevocations", processes, "for processes that have not joined"},
		{issuer, "Renew", processes, "a process renews its own certificate"},
		{issuer, "Follow", processes, "streams addresses, trusted CAs, and the revocations that concern the caller"},
		{issuer, "ReturnRevocations", processes, "only while the global nodes are rebuilt, and only what an operator has signed"},
		{issuer, "Revoke", append([]identity.Role{identity.Operator}, processes...), "a process may revoke only itself"},
		{issuer, "", []identity.Role{identity.Operator}, "manages join tokens, the hosts that used them, and the key that signs their certificates"},
		{finder, "GetGlobals", processes, "a process that reaches no global node asks for their addresses"},
		{finder, "SuggestGlobals", []identity.Role{identity.Global, identity.Router}, "names addresses to try while no global node answers"},
		{router, "ReleaseHold", []identity.Role{identity.Operator}, "sends a held change to all proxies, although it may crash or hang them"},
		{router, "DenyHold", []identity.Role{identity.Operator}, "keeps a row from the proxies of other regions"},
		{router, "ListNamesakes", []identity.Role{identity.Client}, "an edge asks whether it runs twice"},
		{router, "GetRoutes", []identity.Role{identity.Router, identity.Operator}, "asks an edge for its routes"},
		{router, "ExchangeAcmeEdges", []identity.Role{identity.Client}, "edges pass a CA's challenges to each other"},
		{router, "ListRouteSettings", []identity.Role{identity.Client}, "an edge asks which settings files the others have"},
		{router, "Forget", forgetters, "clears the alarm for a process that is gone; only an operator may name another process"},
		{router, "ReportStop", []identity.Role{identity.Node, identity.Gateway}, "a short-lived host reports its own shutdown"},
		{router, "Fleet", append(slices.Clone(edges), identity.Global), "reads the state of all processes"},
		{router, "", edges, "queries that span regions"},
		{admin, "EvictWorker", evictors, "removes a node that is gone; a node may name only itself, in its own cluster"},
		{admin, "", writers, "administers the process itself"},
		{health, "", everyone, "health checks by load balancers and supervisors"},
		{reflection, "", everyone, "tools that discover the API, such as grpcurl"},
		{reflectOld, "", everyone, "tools that discover the API, such as grpcurl"},
	}
}

// Listeners returns the rules for connections.
func Listeners() []Listener {
	return []Listener{
		{"region", []identity.Role{identity.Node, identity.Gateway, identity.Router, identity.Operator, identity.Client}, true},                   // regions are apart
		{"global", []identity.Role{identity.Node, identity.Gateway, identity.Global, identity.Router, identity.Operator, identity.Client}, false}, // gateways report
		{"router", []identity.Role{identity.Node, identity.Gateway, identity.Global, identity.Router, identity.Operator, identity.Client}, false}, // any edge may ask
		{"edge", []identity.Role{identity.Node, identity.Gateway, identity.Router, identity.Operator, identity.Client}, false},                    // only its metrics
		{"socket", []identity.Role{Local}, false}, // by the mode of the socket's file
	}
}

// Allowed reports whether a role may call a method; the name has the form
// "/service/Method".
func Allowed(role identity.Role, fullMethod string) bool {
	r, ok := find(fullMethod)
	return ok && slices.Contains(r.Roles, role)
}

// find returns the rule for a method, or else the rule for its service.
func find(fullMethod string) (Rule, bool) {
	service, method, ok := strings.Cut(strings.TrimPrefix(fullMethod, "/"), "/")
	if !ok || method == "" {
		return Rule{}, false
	}
	var rest Rule
	for _, r := range rules {
		switch {
		case r.Service != service:
		case r.Method == method:
			return r, true
		case r.Method == "":
			rest = r
		}
	}
	return rest, rest.Service != ""
}

// Accept returns the check that a server with identity self applies to its
// callers in the TLS handshake.
func Accept(self identity.ID) func(identity.ID) error {
	l := listenerOf(self)
	return func(caller identity.ID) error {
		switch {
		case caller.Fleet != self.Fleet:
			return fmt.Errorf("fleet %q, want %q", caller.Fleet, self.Fleet)
		case !slices.Contains(l.Roles, caller.Role):
			return fmt.Errorf("role %v may not connect to a %s listener", caller.Role, l.Name)
		case l.OwnRegion && caller.Region != "" && caller.Region != self.Region:
			return fmt.Errorf("region %q, want %q", caller.Region, self.Region)
		}
		return nil
	}
}

// listenerOf returns the rule for a server with identity self. For a role
// without a listener, the rule refuses every caller.
func listenerOf(self identity.ID) Listener {
	name := ""
	switch self.Role {
	case identity.Node, identity.Gateway:
		name = "region"
	case identity.Global:
		name = "global"
	case identity.Router:
		name = "router"
	case identity.Client:
		name = "edge"
	}
	for _, l := range Listeners() {
		if l.Name == name {
			return l
		}
	}
	return Listener{Name: self.Role.String()}
}

// RoleName returns the name of a role in the table, including Local.
func RoleName(r identity.Role) string {
	if r == Local {
		return "local"
	}
	return r.String()
}

package config

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

// sample returns a configuration of a role with a value for every key.
func sample(role Role) File {
	f := defaults(role)
	c := f.Shared()
	// Several roles may share a host, so each has files of its own.
	c.Fleet, c.Data, c.Control = "acme", "/var/lib/firebreak/"+string(role), "/etc/firebreak/"+string(role)+"-control.toml"
	tls := exampleTLS + "/" + string(role)
	c.TLS = TLS{Cert: tls + ".pem", Key: tls + ".key", CA: exampleTLS + "/ca.pem"}
	globals := []string{"192.0.2.1:7501", "192.0.2.2:7501", "192.0.2.3:7501"}
	switch f := f.(type) {
	case *Region:
		c.Node, c.Admin, c.Locality = "w1", "127.0.0.1:7402", "us-east"
		f.Region, f.Generation, f.Socket, f.Globals = "iad", "1-0123456789abcdef", "/run/firebreak/region.sock", globals
		f.Gateway = new(true)
		f.Gossip = Gossip{Listen: "0.0.0.0:7400", Advertise: "198.51.100.1:7400", Seeds: []string{"198.51.100.2:7400", "198.51.100.3:7400"}}
		f.GRPC = GRPC{Listen: "0.0.0.0:7401", Advertise: "198.51.100.1:7401"}
		f.HTTP = HTTP{Listen: "127.0.0.1:7403"}
	case *Global:
		c.Node, c.Admin = "g1", "127.0.0.1:7502"
		f.Gossip = Gossip{Listen: "0.0.0.0:7500", Advertise: "192.0.2.1:7500", Seeds: []string{"192.0.2.2:7500", "192.0.2.3:7500"}}
		f.GRPC = GRPC{Listen: "0.0.0.0:7501", Advertise: "192.0.2.1:7501"}
	case *Router:
		c.Node, c.Admin, c.Locality = "r1", "127.0.0.1:7602", "us-east"
		f.Globals = globals
		f.GRPC = GRPC{Listen: "0.0.0.0:7601", Advertise: "203.0.113.1:7601"}
		f.HTTP = Page{Listen: "127.0.0.1:7603"}
	case *Worker:
		f.Socket, f.Admin, f.Files.Dir = "/run/firebreak/region.sock", "127.0.0.1:7802", "/etc/firebreak/services"
		f.PrivateNetworks = &[]string{}
	case *Edge:
		c.Node, c.Admin, c.Locality, c.Control = "e1", "127.0.0.1:7702", "us-east", ""
		f.Home = "iad"
		f.Failover = &[]string{"ord", "ams"}
		f.PrivateNetworks = []string{"2001:db8:100::/48"}
		f.ProbeMachines = new(true)
		f.Routers, f.Apps = []string{"203.0.113.1:7601", "203.0.113.2:7601"}, []string{"web"}
		f.DNS.Listen, f.XDS.Listen = "127.0.0.1:7753", "127.0.0.1:7701"
		f.Metrics = Metrics{Listen: "0.0.0.0:7703", Advertise: "203.0.113.21:7703"}
		f.Proxy = Proxy{
			Kind: "nginx", HTTP: ":80", HTTPS: ":443", Private: "169.254.77.1:80", Domains: []string{"example.com"},
			Certificates: "/etc/firebreak/certificates", Settings: "/etc/firebreak/routes", ACMEPeers: &[]string{"e2", "e3"}, Count: "127.0.0.1:7704",
		}
		f.Templates = []Template{{
			From: "/usr/share/firebreak/nginx.conf.tmpl", To: "/etc/nginx/conf.d/firebreak.conf", Check: "nginx -t", Reload: "sh /usr/share/firebreak/reload.sh HUP /run/nginx.pid", Timeout: "30s", MinInterval: "0s",
		}}
	}
	return f
}

// exampleTLS is the directory for certificates in the examples.
const exampleTLS = "/etc/firebreak/tls"

// edited lists the keys whose example values every fleet must replace.
var edited = []string{"fleet", "node", "locality", "region", "home", "generation", "globals", "gossip.advertise", "gossip.seeds", "grpc.advertise", "metrics.advertise"}

// Example returns an example file with every key and its description. A process
// can start with it once the values marked EDIT are replaced.
func Example(role Role) string {
	var b strings.Builder
	b.WriteString(heading(role))
	table := ""
	values := map[string]reflect.Value{}
	for _, f := range configfile.Fields(sample(role)) {
		values[f.Key] = f.Value
	}
	var lists strings.Builder // of tables: last, because every key after them belongs to them
	for _, f := range Keys(role) {
		if f.Table() != nil {
			writeTable(&lists, f, values[f.Key].Index(0))
			continue
		}
		if tableOf(f.Key) == "proxy" {
			writeProxyKey(&lists, f, values[f.Key])
			continue
		}
		if t := tableOf(f.Key); t != table {
			table = t
			fmt.Fprintf(&b, "\n[%s]\n", table)
		} else {
			b.WriteByte('\n')
		}
		mark := ""
		if slices.Contains(edited, f.Key) || role == RoleEdge && f.Key == "routers" {
			mark = "EDIT: "
		}
		key := strings.TrimPrefix(f.Key, table+".")
		if key == "failover" || key == "probe_machines" || key == "private_networks" { // the example's value is not the default
			key = "# " + key
		}
		fmt.Fprintf(&b, "# %s%s\n%s = %s\n", mark, f.Comment, key, Render(values[f.Key]))
	}
	return b.String() + lists.String()
}

// heading returns the comment at the top of an example.
func heading(role Role) string {
	if role == RoleWorker {
		return `# The worker daemon of Firebreak: firebreak run --role worker -c FILE
#
# It publishes what runs on this host to the local region node, and needs no
# certificate. With --files, --docker, --consul or --nomad, 'firebreak join' writes
# this file, and gives the daemon's systemd unit access to those sources.
`
	}
	host, _, _ := strings.Cut(mutualTLSOf(sample(role)).Advertise, ":")
	what := "A " + string(role) + " node"
	as := map[Role]string{RoleRegion: "node --region iad --name w1", RoleGlobal: "global --name g1", RoleRouter: "router --name r1"}[role] + " --host " + host
	if role == RoleEdge {
		what, as = "An edge", "client --name e1 --host "+host
	}
	return fmt.Sprintf(`# %s of Firebreak: firebreak run --role %s -c FILE
#
# Change the values that are marked EDIT; the others work as they are. To create the
# certificate, with AUTHORITY as the CA directory from 'firebreak tls init', run:
#   firebreak tls issue --dir AUTHORITY --role %s --file %s --out %s
`, what, role, as, role, exampleTLS)
}

// writeTable writes one table of a list as a comment.
func writeTable(b *strings.Builder, list configfile.Field, table reflect.Value) {
	fmt.Fprintf(b, "\n## %s\n# [[%s]]\n", list.Comment, list.Key)
	for _, f := range configfile.Fields(table.Interface()) {
		fmt.Fprintf(b, "## %s\n# %s = %s\n", f.Comment, f.Key, Render(f.Value))
	}
}

// writeProxyKey writes a key of [proxy] as a comment, because an edge needs no such table.
func writeProxyKey(b *strings.Builder, f configfile.Field, value reflect.Value) {
	_, key, _ := strings.Cut(f.Key, ".")
	if key == "kind" {
		b.WriteString("\n## 'firebreak join --proxy' writes this table, and the proxy's templates\n# [proxy]\n")
	}
	if key == "acme_peers" { // no value has the effect of leaving it out
		key = "# " + key
	}
	fmt.Fprintf(b, "## %s\n# %s = %s\n", f.Comment, key, Render(value))
}

// Render formats a value as TOML.
func Render(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return ""
		}
		return Render(v.Elem())
	case reflect.String:
		return strconv.Quote(v.String())
	case reflect.Struct:
		var items []string
		for _, f := range configfile.Fields(v.Interface()) {
			items = append(items, f.Key+" = "+Render(f.Value))
		}
		return "{" + strings.Join(items, ", ") + "}"
	case reflect.Slice:
		items := make([]string, v.Len())
		for i := range items {
			items[i] = Render(v.Index(i))
		}
		return "[" + strings.Join(items, ", ") + "]"
	}
	return fmt.Sprint(v.Interface())
}

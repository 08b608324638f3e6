package catalog_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// files writes a certificate of the fleet without host names.
func (e *edge) files(id identity.ID) (cert, key, ca string) {
	e.t.Helper()
	files := e.ca.Files(id)
	return files.Cert, files.Key, files.CA
}

var edgeID = identity.ID{Fleet: "test", Role: identity.Client, Name: "edge"}

// plainTLS is a TLS configuration with the files only, as a new user writes it.
func plainTLS(t *testing.T, cert, key, ca string) *tls.Config {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	pem, err := os.ReadFile(ca)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots}
}

func TestARouterIsKnownByItsIdentityAndNotByAHostName(t *testing.T) {
	t.Parallel()
	e := newEdge(t)
	e.hosts = nil
	r := e.router("r1", machine("1"), live, synced(true))
	cert, key, ca := e.files(edgeID)
	for name, cfg := range map[string]catalog.Config{
		"files": {Cert: cert, Key: key, CA: ca},
		"TLS":   {TLS: plainTLS(t, cert, key, ca)},
	} {
		t.Run(name, func(t *testing.T) {
			cfg.Routers = []string{r.addr}
			c, _ := start(t, cfg)
			until(t, c, "complete", func(v catalog.View) bool { return v.Complete && len(v.Endpoints) == 1 })
			if err := c.Err(); err != nil {
				t.Errorf("while a router is followed: %v", err)
			}
		})
	}
}

func TestTheLastErrorNamesRouterAndReason(t *testing.T) {
	e, other := newEdge(t), newEdge(t)
	cert, key, ca := e.files(edgeID)
	node := e.serve(identity.ID{Fleet: "test", Role: identity.Node, Region: "iad", Name: "w1"})
	foreign := other.router("r1")
	for _, c := range []struct {
		name string
		cfg  catalog.Config
		want string
	}{
		{"a node", catalog.Config{Routers: []string{node.addr}, TLS: plainTLS(t, cert, key, ca)}, "not a router of this fleet"},
		{"a node, by files", catalog.Config{Routers: []string{node.addr}, Cert: cert, Key: key, CA: ca}, "want router"},
		{"another authority", catalog.Config{Routers: []string{foreign.addr}, TLS: plainTLS(t, cert, key, ca)}, "unknown authority"},
	} {
		t.Run(c.name, func(t *testing.T) {
			client, _ := start(t, c.cfg)
			until(t, client, c.want, func(catalog.View) bool {
				err := client.Err()
				return err != nil && strings.Contains(err.Error(), c.want) && strings.Contains(err.Error(), c.cfg.Routers[0])
			})
		})
	}
	if _, err := catalog.New(catalog.Config{Routers: []string{node.addr}, Cert: "none.pem", Key: key, CA: ca}); err == nil || !strings.Contains(err.Error(), "none.pem") {
		t.Errorf("a missing file: %v", err)
	}
}

// proxy returns a reverse proxy that sends a request for web.example.com to a machine of the app web.
func proxy(machines *catalog.Client) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetXForwarded() },
		Transport:    machines.Transport(),
		ErrorHandler: catalog.Refuse,
	}
}

func TestAProxyRoutesAndSaysWhatAnEmptyAnswerMeans(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello of web") }))
	defer backend.Close()
	host, port, _ := net.SplitHostPort(backend.Listener.Addr().String())
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		t.Fatal(err)
	}
	e := newEdge(t)
	web := machine("1")
	web.GetMachine().Addresses = []string{host}
	web.GetMachine().Services = []*regionv1.Service{{Name: "http", Port: uint32(number)}}
	r := e.router("r1", web, live, synced(true))
	cert, key, ca := e.files(edgeID)
	c, _ := start(t, catalog.Config{Routers: []string{r.addr}, Cert: cert, Key: key, CA: ca})
	ask := func(host string) (int, string) {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://"+host+"/", nil)
		proxy(c).ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
	until(t, c, "complete", func(v catalog.View) bool { return v.Complete })
	if code, body := ask("web.example.com"); code != 200 || body != "hello of web" {
		t.Errorf("an app with a machine: %d %s", code, body)
	}
	if code, _ := ask("other.example.com"); code != 503 {
		t.Errorf("an app that nobody watches: %d", code)
	}
	r.say(&routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Gone{
		Gone: &regionv1.MachineGone{Worker: "w1", Id: "1"},
	}})
	until(t, c, "no machine", func(v catalog.View) bool { return len(v.Endpoints) == 0 })
	if code, _ := ask("web.example.com"); code != 404 {
		t.Errorf("an app without machines: %d", code)
	}
}

// For an alias, go doc shows only its comment. So the comment must have the fields.
func TestTheDocumentationHasTheFieldsOfAnEndpoint(t *testing.T) {
	read := func(path string) string {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	source, doc := read("../../internal/fleet/endpoint/endpoint.go")+read("../../internal/fleet/endpoint/service.go"), read("view.go")
	source += read("../../internal/fleet/endpoint/hostname.go")
	for _, name := range []string{"Endpoint", "Service", "HostNames"} {
		_, fields, _ := strings.Cut(source, "type "+name+" struct {")
		fields, _, _ = strings.Cut(fields, "\n}")
		want := "//\ttype " + name + " struct {" + strings.ReplaceAll(fields, "\n", "\n//\t") + "\n//\t}\ntype " + name + " ="
		if !strings.Contains(doc, want) {
			t.Errorf("the comment of %s does not have its fields:\n%s", name, want)
		}
	}
}

// The Go runtime reads the variable only once, so the test needs a process of its own.
func TestRoutersAreNotReachedThroughAProxy(t *testing.T) {
	const test = "TEST_ROUTER_BEHIND_NO_PROXY"
	if os.Getenv(test) == "" {
		asked, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer asked.Close() // it accepts connections but does not answer
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=3m")
		cmd.Env = append(os.Environ(), test+"=1", "HTTPS_PROXY=http://"+asked.Addr().String())
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	e := newEdge(t)
	r := e.router("r1", machine("1"), live, synced(true))
	_, port, _ := net.SplitHostPort(r.addr)
	// An address of this host that does not count as loopback: for loopback addresses the
	// proxy would not be used.
	c, _ := start(t, catalog.Config{Routers: []string{"0.0.0.0:" + port}, TLS: e.tls()})
	until(t, c, "complete", func(v catalog.View) bool { return v.Complete })
}

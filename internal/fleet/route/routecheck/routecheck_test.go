package routecheck

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// servicesOf reads words of the form NAME/PROTOCOL. The ports are 1, 2 and so on.
func servicesOf(text string) (services []endpoint.Service) {
	for i, word := range strings.Fields(text) {
		name, protocol, _ := strings.Cut(word, "/")
		services = append(services, endpoint.Service{Name: name, Protocol: protocol, Port: uint32(i%65535 + 1)})
	}
	return services
}

// The case after each error follows its remedy.
func TestARouteLeadsToOnePortOrSaysWhyNot(t *testing.T) {
	for _, c := range []struct{ routes, services, want, err string }{
		{" https://A.example./API/ ,\r\na.example/API,*.b.example,", "/", "a.example/API *.b.example", ""},
		{"a.example", "GRPC dns/udp", "a.example=grpc", ""},
		{"a.example", "ssh http http/udp", "a.example", ""},
		{"a.example /api,b.example", "http", "b.example", "want a host name"},
		{"False", "http", "", "needs no route"},
		{"feature/PAY_12.preview.example.com", "http", "", `the slash ends the host name, which is then only "feature"`},
		{"feature-pay-12.example.com,localhost/v1.2.3,wiki/index.php", "http", "feature-pay-12.example.com localhost/v1.2.3 wiki/index.php", ""},
		{"", "http", "", ""},
		{"a.example", "web www", "", "only web, www: name one, as in a.example=SERVICE"},
		{"a.example=web", "web www", "a.example=web", ""},
		{"a.example=http", "metrics", "", "no TCP service http"},
		{"a.example", "/ /", "", "port 1 or 2: name only one of them http"},
		{"a.example", "/ http", "a.example", ""},
		{"a.example", "http/udp", "", "no TCP port"},
		{"a.example", "a;b", "", "rename the service"},
		{"a.example", "http/htpp", "", "change it to http, h2c or https"},
		{"a.example", "http/HTTPS db/postgres", "a.example", ""},
		{"a.example,a.example=admin", "http admin", "a.example", "remove one of the two"},
	} {
		labels, errs := Labels(Split(c.routes), servicesOf(c.services))
		got := strings.Join(Texts(labels), " ")
		if got != c.want || !strings.Contains(fmt.Sprint(errs), c.err) || c.err == "" && errs != nil {
			t.Errorf("%+v: got %q, %v", c, got, errs)
		}
	}
}

func TestRoutesOverTheLimitAreReportedOnce(t *testing.T) {
	var routes []string
	for i := range 2 * route.MaxLabels {
		routes = append(routes, fmt.Sprint("a.example/", i))
	}
	if labels, errs := Labels(routes, servicesOf("http")); len(labels) != route.MaxLabels || len(errs) != 1 {
		t.Errorf("got %d routes, %v", len(labels), errs)
	}
}

func TestOnlyAMisspeltProtocolIsAnError(t *testing.T) {
	for typo, want := range map[string]string{
		"htpp": "http", "HTP": "http", "htttp": "http", "htps": "https", "htts": "https", "gprc": "grpc", "upd": "udp", "hc2": "h2c",
	} {
		if err := Protocol(typo); !strings.HasSuffix(fmt.Sprint(err), "change it to "+want) || Protocol(want) != nil {
			t.Errorf("%s: %v", typo, err)
		}
	}
	for name := range strings.FieldsSeq("postgres redis smtp nntp ftp tftp sctp rdp rtp mqtt h2 h3 http3 grpcs rpc tcp6 wss UDP") {
		if err := Protocol(name); err != nil {
			t.Error(err)
		}
	}
}

func FuzzAnEdgeAcceptsEveryCheckedRoute(f *testing.F) {
	f.Add("a.example/api=grpc,*.b.example", "http grpc/h2c")
	f.Add("a.example", "Web")
	f.Add("a.example", "\u0130") // its lower case is i, but it does not fold to i
	f.Fuzz(func(t *testing.T, routes, ports string) {
		services := servicesOf(ports)
		labels, _ := Labels(Split(routes), services)
		again, errs := Labels(Texts(labels), services)
		if claims := route.ClaimsOf("iad", "web", Texts(labels), services); len(claims) != len(labels) || !slices.Equal(again, labels) {
			t.Errorf("%v gives the claims %v, and then %v, %v", labels, claims, again, errs)
		}
	})
}

package edge_test

import (
	"cmp"
	"crypto/tls"
	"net/http"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

// statusOf returns the status of a GET, or 0 if there is no response.
func statusOf(url string, as *tls.Config) int {
	transport := &http.Transport{TLSClientConfig: as, DisableKeepAlives: true}
	res, err := (&http.Client{Transport: transport}).Get(url)
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	return res.StatusCode
}

func TestOnlyCertificatesOfTheFleetReadTheMetrics(t *testing.T) {
	r := routertest.Start(t)
	cfg := config(t, r)
	cfg.Metrics = "127.0.0.1:0"
	e, _ := run(t, cfg)
	routertest.Eventually(t, nil, e.Ready)

	ours := r.Client.Client(identity.HasRole("test", identity.Client), "http/1.1")
	none, foreign := ours.Clone(), ours.Clone()
	none.GetClientCertificate = nil
	foreign.GetClientCertificate = routertest.Start(t).Client.Client(nil).GetClientCertificate // of another authority
	for _, tt := range []struct {
		caller string
		as     *tls.Config
		path   string
		want   int
	}{
		{"our", ours, "/metrics", http.StatusOK},
		{"our", ours, "/livez", http.StatusOK},
		{"our", ours, "/readyz", http.StatusOK},
		{"our", ours, "/debug/pprof/", http.StatusNotFound},
		{"no", none, "/metrics", 0},
		{"a foreign", foreign, "/metrics", 0},
	} {
		if got := statusOf("https://"+e.Addresses().Metrics+tt.path, tt.as); got != tt.want {
			t.Errorf("%s with %s certificate: status %d, want %d", tt.path, tt.caller, got, tt.want)
		}
	}
}

func TestTheRouterHearsWhereTheMetricsAre(t *testing.T) {
	for _, advertise := range []string{"", "e1.example.com:7703"} {
		r := routertest.Start(t)
		cfg := config(t, r)
		cfg.Metrics, cfg.MetricsAdvertise = "127.0.0.1:0", advertise
		e, _ := run(t, cfg)
		routertest.Eventually(t, cmp.Or(advertise, e.Addresses().Metrics), func() string { return r.Report().GetMetrics() })
	}
}

//go:build integration

package incidents

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// fetch gets a path from the router over HTTPS, as Prometheus does.
func (f *fleet) fetch(as identity.Files, path string) ([]byte, error) {
	return f.fetchFrom(f.router, as, path)
}

func (f *fleet) fetchFrom(p *process, as identity.Files, path string) ([]byte, error) {
	cert, err := tls.LoadX509KeyPair(as.Cert, as.Key)
	harness.Check(f.t, err)
	authority, err := os.ReadFile(as.CA)
	harness.Check(f.t, err)
	cfg := &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: x509.NewCertPool(), ServerName: everyHost}
	cfg.RootCAs.AppendCertsFromPEM(authority)
	client := http.Client{Timeout: harness.Patience, Transport: &http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true}}
	resp, err := client.Get("https://" + p.grpc() + path)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, resp.Status, body)
	}
	return body, err
}

var countedAlarm = regexp.MustCompile(`(?m)^firebreak_router_troubles\{.*\bkind="([^"]*)".*\} [1-9]\d*$`)

// interfacesAgree returns nil if the page's data, the alarms over HTTP and the metrics have the
// alarms of a status.
func (f *fleet) interfacesAgree(s status) error {
	operator := f.operator()
	for _, path := range []string{"/api/v1/fleet", "/api/v1/alarms"} {
		var page struct{ Alarms []alarm.Alarm }
		body, err := f.fetch(operator, path)
		if err == nil {
			err = json.Unmarshal(body, &page)
		}
		if err != nil {
			return err
		}
		same := func(a, b alarm.Alarm) bool { return a.Cause == b.Cause && slices.Equal(a.Where, b.Where) }
		if other := (status{Attention: page.Alarms}); !slices.EqualFunc(other.all(), s.all(), same) {
			return fmt.Errorf("%s says:%v", path, other)
		}
	}
	body, err := f.fetch(operator, "/metrics")
	if err != nil {
		return err
	}
	var got, want []string
	for _, m := range countedAlarm.FindAllSubmatch(body, -1) {
		got = append(got, string(m[1]))
	}
	for _, t := range s.Attention {
		want = append(want, string(t.Kind))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(slices.Compact(got), slices.Compact(want)) {
		return fmt.Errorf("the metrics count %q", got)
	}
	return nil
}

// restartRouter restarts the router that the operator asks, and waits for its first answer.
func (f *fleet) restartRouter() {
	f.router.stop()
	f.router.start()
	f.eventually("the router is back", func() error {
		_, err := f.fetch(f.operator(), "/api/v1/alarms")
		return err
	})
}

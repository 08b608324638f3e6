package proxycount

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
)

// traefikSample matches a counter of requests in Prometheus' text format, whose labels are sorted. It captures
// the series, and in it the kind, the status and the service, and then the value.
var traefikSample = regexp.MustCompile(`^(traefik_(service|router)_requests_total\{code="(\d+)",.*\bservice="([\w-]+)(?:@file)?"\}) (\S+)$`)

// traefik reads the Prometheus metrics of Traefik. Its access log would name only the last machine of a request,
// and Traefik has only one. The example traefik-routes makes each machine a service, so each try is counted.
type traefik struct {
	cfg       Config
	transport *http.Transport
	series    map[string]traefikSeries // as of the last reading; nil before the first
}

type traefikSeries struct {
	target   Target // zero if the series does not count
	requests uint64
	failed   bool // they are errors
}

func newTraefik(cfg Config) *traefik {
	return &traefik{cfg: cfg, transport: &http.Transport{DisableCompression: true}}
}

func (t *traefik) read(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, "GET", "http://"+t.cfg.Address+"/metrics", nil)
	if err != nil {
		return err
	}
	resp, err := t.transport.RoundTrip(req) // it follows no redirect
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %d", req.URL, resp.StatusCode)
	}
	return t.count(resp.Body)
}

func (t *traefik) close() { t.transport.CloseIdleConnections() }

// count passes on how the metrics differ from the last ones. It passes on nothing unless it has read them all.
func (t *traefik) count(metrics io.Reader) error {
	series := map[string]traefikSeries{}
	lines := bufio.NewScanner(io.LimitReader(metrics, maxAnswer))
	for lines.Scan() && len(series) < maxSeries {
		if !bytes.Contains(lines.Bytes(), []byte("_requests_total{")) { // most lines are histograms
			continue
		}
		if m := traefikSample.FindStringSubmatch(lines.Text()); m != nil {
			status, _ := strconv.Atoi(m[3])
			value, _ := strconv.ParseFloat(m[5], 64)
			target := t.targetOf(m[1], m[4], m[2] == "router", status)
			series[m[1]] = traefikSeries{target: target, requests: uint64(value), failed: isError(status)}
		}
	}
	if err := lines.Err(); err != nil {
		return err
	}
	for name, s := range series {
		requests := growth(t.series[name].requests, s.requests)
		if t.series != nil && s.target.App != "" && requests > 0 {
			t.cfg.countAlike(s.target.App, s.target.Machine, requests, s.failed)
		}
	}
	t.series = series
	return nil
}

// targetOf returns what a series counts, or zero. A service without machines has no metrics of its own, so the
// 503 of its routers count instead.
func (t *traefik) targetOf(series, service string, ofRouter bool, status int) Target {
	target, known := t.cfg.Lookup(service)
	switch {
	case !ofRouter && !known:
		return t.series[series].target // Traefik reports a removed service once more
	case !ofRouter && target.Machine.IsValid():
		return target
	case ofRouter && !target.Machine.IsValid() && status == http.StatusServiceUnavailable:
		return target
	}
	return Target{}
}

package corrosion

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// AgentConfig says how to reach a Corrosion agent.
type AgentConfig struct {
	URL     string         // of its API, without /v1
	Token   string         // bearer token; empty sends none
	Roots   *x509.CertPool // authorities for https; nil means those of the host
	Timeout time.Duration  // for one request; required
}

// Agent is a client of Corrosion's HTTP API.
type Agent struct {
	url, token string
	client     *http.Client
	limiter    limiter
}

// NewAgent returns a client. It does not connect yet.
func NewAgent(cfg AgentConfig) (*Agent, error) {
	u, err := url.Parse(cfg.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
		return nil, errors.New("want the address of Corrosion's API as http://HOST:PORT or https://HOST:PORT")
	}
	// Streams carry no keep-alive lines, so only TCP notices that a host is gone.
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 5 * time.Second, Count: 3}
	transport := &http.Transport{
		DialContext:           (&net.Dialer{Timeout: cfg.Timeout, KeepAliveConfig: keepAlive}).DialContext,
		TLSClientConfig:       &tls.Config{RootCAs: cfg.Roots},
		TLSHandshakeTimeout:   cfg.Timeout,
		ResponseHeaderTimeout: cfg.Timeout,
		MaxIdleConnsPerHost:   maxRequests,
	}
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Agent{
		url: strings.TrimSuffix(strings.TrimRight(cfg.URL, "/"), "/v1"), token: cfg.Token,
		client: &http.Client{Transport: transport, CheckRedirect: noRedirects}, limiter: newLimiter(cfg.Timeout),
	}, nil
}

// Close closes the connections that are idle.
func (a *Agent) Close() { a.client.CloseIdleConnections() }

func (a *Agent) String() string { return "Corrosion" }

// post sends a request, and returns the body of an answer with status 200.
func (a *Agent) post(ctx context.Context, route string, body []byte) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, a.url+"/v1/"+route, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if a.token != "" {
		req.Header.Set("Authorization", "Bearer "+a.token)
	}
	resp, err := a.client.Do(req)
	if _, untrusted := errors.AsType[x509.UnknownAuthorityError](err); untrusted {
		return nil, exit.With(exit.Denied, fmt.Errorf(
			"the certificate of %s is signed by an unknown CA: give the CA's file with --corrosion-ca", a.url))
	} else if err != nil {
		return nil, exit.With(exit.Unanswered,
			fmt.Errorf("no answer from Corrosion at %s: %w", a.url, cmp.Or(errors.Unwrap(err), err)))
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	return nil, a.statusError(route, resp)
}

func (a *Agent) statusError(route string, resp *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10)) // the status is enough if the body is cut
	var body struct {
		Error   string
		Results []struct{ Error string }
	}
	_ = json.Unmarshal(text, &body) // some errors are plain text
	for _, r := range body.Results {
		body.Error += r.Error
	}
	reason := fmt.Sprintf("%.300s", cmp.Or(body.Error, strings.TrimSpace(string(text)), resp.Status))
	switch code := resp.StatusCode; {
	case code == http.StatusUnauthorized:
		return exit.With(exit.Denied, fmt.Errorf("%s needs a valid bearer token: "+
			"put the token from Corrosion's api.authz into a file, and give it with --token-file", a.url))
	case code == http.StatusBadRequest, code == http.StatusRequestEntityTooLarge, code == http.StatusUnprocessableEntity,
		code == http.StatusInternalServerError && len(body.Results) > 0:
		return &refusal{reason: reason}
	case code == http.StatusNotFound && strings.HasPrefix(route, "updates/"):
		return &refusal{reason: "this release of Corrosion has no /v1/updates"}
	case code >= http.StatusInternalServerError:
		return exit.With(exit.Unanswered, fmt.Errorf("status %d from Corrosion at %s: %s", code, a.url, reason))
	}
	return fmt.Errorf("%s returned %s: use the address from api.addr in Corrosion's configuration", a.url, resp.Status)
}

func appendStatement(b []byte, s statement) []byte {
	if len(s.args) == 0 {
		return jsonvalue.AppendText(b, string(s.sql))
	}
	b = append(jsonvalue.AppendText(append(b, '['), string(s.sql)), ',')
	return append(jsonvalue.AppendRow(b, s.args), ']')
}

func (a *Agent) query(ctx context.Context, s statement) (rows [][]record.Value, err error) {
	err = a.limiter.do(ctx, func(ctx context.Context) error {
		body, err := a.post(ctx, "queries", appendStatement(nil, s))
		if err != nil {
			return err
		}
		defer body.Close()
		for d := newDecoder(body); ; {
			l, err := d.next()
			switch {
			case err != nil:
				return fmt.Errorf("query Corrosion: %w", err)
			case l.kind == rowLine:
				rows = append(rows, restoreValues(l.cells))
			case l.kind == endLine:
				_, _ = io.Copy(io.Discard, body) // so that the connection is used again
				return nil
			}
		}
	})
	return rows, err
}

func (a *Agent) exec(ctx context.Context, statements []statement) (affected []int64, err error) {
	request := jsonvalue.AppendList(nil, statements, appendStatement)
	err = a.limiter.do(ctx, func(ctx context.Context) error {
		body, err := a.post(ctx, "transactions", request)
		if err != nil {
			return err
		}
		defer body.Close()
		var answer struct {
			Results []struct {
				Error string
				Rows  int64 `json:"rows_affected"`
			}
		}
		if err := json.NewDecoder(body).Decode(&answer); err != nil {
			return fmt.Errorf("write to Corrosion: %w", err)
		}
		for _, r := range answer.Results {
			if r.Error != "" {
				return &refusal{reason: r.Error}
			}
			affected = append(affected, r.Rows)
		}
		_, _ = io.Copy(io.Discard, body) // so that the connection is used again
		return nil
	})
	return affected, err
}

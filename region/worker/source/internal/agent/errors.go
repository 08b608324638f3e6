package agent

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

// ErrTimeout says that the agent did not answer in time.
var ErrTimeout = errors.New("the request timed out")

// StatusError is an answer with another status than 200.
type StatusError struct {
	Code int
	Text string
}

func (e *StatusError) Error() string { return e.Text }

// Status returns the code of the [*StatusError] in err, or 0 if there is none.
func Status(err error) int {
	if status, ok := errors.AsType[*StatusError](err); ok {
		return status.Code
	}
	return 0
}

func (c *Client) errorf(format string, args ...any) error {
	return fmt.Errorf("%s at %s: %w", c.program.Name, c.address, fmt.Errorf(format, args...))
}

// refusal returns the error for an answer with a status other than 200.
func (c *Client) refusal(code int, body string) error {
	remedy := "check that the key 'address' names the HTTP API of " + c.program.Name
	switch {
	case code == http.StatusForbidden && c.cfg.TokenFile == "":
		remedy = "set the key 'token_file' to a file with a token that has the ACL rules " + c.program.Policy
	case code == http.StatusForbidden:
		remedy = "put a valid token into " + c.cfg.TokenFile + ", with the ACL rules " + c.program.Policy
	case code == http.StatusBadRequest && !c.address.tls:
		remedy = "if the agent uses TLS, write the address with https://"
	case code == http.StatusTooManyRequests:
		remedy = "raise limits.http_max_conns_per_client of the agent"
	case code >= http.StatusInternalServerError:
		remedy = "check the agent's log, and that the agent reaches its servers"
	}
	body = printable.Line(strings.TrimSpace(body[:min(len(body), 200)]))
	return c.errorf("%w", &StatusError{code, fmt.Sprintf("HTTP %d (%s): %s", code, body, remedy)})
}

// explain returns the error for a request that got no answer. It leaves out the local port and the
// current time, which Go's errors have, because they differ at each attempt.
func (c *Client) explain(err error) error {
	var (
		file    *fileError
		invalid x509.CertificateInvalidError
		op      *net.OpError
	)
	switch {
	case errors.As(err, &file):
		return c.errorf("%w", file)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		if start := invalid.Cert.NotBefore; time.Now().Before(start) {
			return c.errorf("its certificate is not valid before %s: check the clock", start.Format(time.RFC3339))
		}
		return c.errorf("its certificate %q expired at %s: renew it, and reload the agent",
			invalid.Cert.Subject.CommonName, invalid.Cert.NotAfter.Format(time.RFC3339))
	case errors.As(err, new(x509.HostnameError)):
		return c.errorf("%w: set the key 'server_name' to a host name that the agent's certificate lists", err)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return c.errorf("%w: set the key 'ca' to the file of the CA that signed the agent's certificate", err)
	case errors.As(err, new(tls.RecordHeaderError)):
		return c.errorf("it does not use TLS at this port: put its HTTPS port in 'address', or use http:// and remove the settings 'ca', 'cert', 'key' and 'server_name'")
	case errors.Is(err, context.DeadlineExceeded):
		return c.errorf("%w: check the agent's log, and that the agent reaches its servers", ErrTimeout)
	case errors.Is(err, os.ErrPermission):
		return c.errorf("permission denied: let user %d write to the socket", os.Getuid())
	case errors.As(err, &op) && op.Op == "remote error":
		return c.errorf("the agent rejects the client certificate (%w): set 'cert' and 'key' to a certificate and private key from the agent's CA", op.Err)
	case op != nil && op.Op == "dial":
		return c.errorf("%w: start the agent, or correct the key 'address'", op.Err)
	case op != nil:
		err = op.Err
	}
	return c.errorf("the connection broke (%w): check the agent's log", err)
}

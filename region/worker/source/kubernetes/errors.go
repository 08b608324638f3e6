package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

const checkServer = "check the API server with 'kubectl get --raw /readyz'"

// refusal is the body of an answer with which the API server refuses a request.
type refusal struct {
	Code    int
	Message string
}

// explain returns the refusal as an [*agent.StatusError]. namespace is that of the request, or empty.
func (r refusal) explain(namespace string) error {
	remedy := checkServer
	switch {
	case r.Code == http.StatusForbidden && namespace != "":
		return &agent.StatusError{Code: r.Code, Text: r.forbidden(namespace)}
	case r.Code == http.StatusUnauthorized:
		remedy = "restart the pod, or put a valid token into the file that the key 'kubernetes.token_file' names"
	case r.Code < http.StatusBadRequest || r.Code == http.StatusNotFound:
		remedy = "check that the key 'kubernetes.server' names an API server of Kubernetes 1.22 or later"
	}
	text := fmt.Sprintf("the Kubernetes API server answers HTTP %d (%s): %s", r.Code, printable.Clip(r.Message, 200), remedy)
	return &agent.StatusError{Code: r.Code, Text: text}
}

// refusedAccount finds NAMESPACE:NAME in the message of a refusal by RBAC.
var refusedAccount = regexp.MustCompile(`User "system:serviceaccount:([a-z0-9-]+:[a-z0-9.-]+)"`)

// forbidden describes a refusal by RBAC, which a namespace that does not exist gets too.
func (r refusal) forbidden(namespace string) string {
	subject := "--user=USER"
	if m := refusedAccount.FindStringSubmatch(r.Message); m != nil {
		subject = "--serviceaccount=" + m[1]
	}
	return fmt.Sprintf("namespace %[1]s does not exist, or RBAC forbids reading it: remove it from 'kubernetes.namespaces', or run "+
		"'kubectl -n %[1]s create role firebreak-source --verb=list,watch --resource=services,endpointslices' and "+
		"'kubectl -n %[1]s create rolebinding firebreak-source --role=firebreak-source %[2]s'", namespace, subject)
}

// explain returns the error for a request that got no complete answer. It leaves out the local port and
// the current time, so that the text stays the same while the cause does.
func (c *client) explain(err error) error {
	remedy := checkServer + ", and that no NetworkPolicy or firewall blocks it"
	var invalid x509.CertificateInvalidError
	var op *net.OpError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		err = errors.New("its certificate has expired, or is not valid yet")
		remedy = "check the clock, or renew the certificate"
	case errors.As(err, new(x509.HostnameError)):
		remedy = "set the key 'kubernetes.server' to a name that the certificate lists"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		remedy = "set the key 'kubernetes.ca' to the file of the cluster's CA"
	case errors.Is(err, context.DeadlineExceeded):
		err = errors.New("the request timed out")
	case errors.As(err, &op):
		err = op.Err
	}
	return fmt.Errorf("the Kubernetes API server at %s: %w: %s", c.cfg.Server, err, remedy)
}

// explainFile adds the remedy to an error about a file of credentials, if that is a service account's.
func explainFile(path string, err error) error {
	if !strings.HasPrefix(path, serviceAccount) {
		return fmt.Errorf("kubernetes.%w", err) // it begins with its key
	}
	return fmt.Errorf("cannot use %s: in a pod, mount the service account's token (automountServiceAccountToken); "+
		"elsewhere, set the keys 'server', 'token_file' and 'ca' of [kubernetes]", path)
}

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
)

const checkServer = "check the API server with 'kubectl get --raw /readyz'"

// statusError is a refusal by the API server.
type statusError struct {
	Code    int
	Message string

	namespace string
}

// statusOf returns the code of the [*statusError] in err, or 0 if there is none.
func statusOf(err error) int {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status.Code
	}
	return 0
}

func (e *statusError) Error() string {
	remedy := checkServer
	switch {
	case e.Code == http.StatusForbidden && e.namespace != "":
		return e.forbidden()
	case e.Code == http.StatusUnauthorized:
		remedy = "restart the pod, or put a valid token into the file that the key 'kubernetes.token_file' names"
	case e.Code < http.StatusBadRequest || e.Code == http.StatusNotFound:
		remedy = "check that the key 'kubernetes.server' names an API server of Kubernetes 1.22 or later"
	}
	return fmt.Sprintf("the Kubernetes API server answers HTTP %d (%s): %s", e.Code, printable.Clip(e.Message, 200), remedy)
}

// refusedAccount finds NAMESPACE:NAME in the message of a refusal by RBAC.
var refusedAccount = regexp.MustCompile(`User "system:serviceaccount:([a-z0-9-]+:[a-z0-9.-]+)"`)

// forbidden describes a refusal by RBAC, which a namespace that does not exist gets too.
func (e *statusError) forbidden() string {
	subject := "--user=USER"
	if m := refusedAccount.FindStringSubmatch(e.Message); m != nil {
		subject = "--serviceaccount=" + m[1]
	}
	return fmt.Sprintf("namespace %[1]s does not exist, or RBAC forbids reading it: remove it from 'kubernetes.namespaces', or run "+
		"'kubectl -n %[1]s create role firebreak-source --verb=list,watch --resource=services,endpointslices' and "+
		"'kubectl -n %[1]s create rolebinding firebreak-source --role=firebreak-source %[2]s'", e.namespace, subject)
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

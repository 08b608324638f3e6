package rpc

import (
	"errors"
	"fmt"
	"io/fs"
	"net"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// IsAlert reports whether an error is a TLS alert of the other side.
func IsAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" // crypto/tls marks alerts this way
}

// Explain returns an error of a connection or its handshake in the words for a user, without the
// address. refused is true if one side has refused the other, and false if the server is absent or
// silent.
func Explain(err error) (refused bool, plain error) {
	if _, ok := errors.AsType[*identity.RefusedError](err); ok {
		return true, err
	}
	op, ok := errors.AsType[*net.OpError](err)
	switch {
	case !ok:
		return false, err
	case IsAlert(op):
		return true, fmt.Errorf("it refused our certificate; its log says why (%w)", op.Err)
	case op.Net == "unix" && errors.Is(err, fs.ErrPermission):
		return true, errors.New("permission denied: run this as root, or as a member of the socket's group (firebreak)")
	}
	return false, op.Err
}

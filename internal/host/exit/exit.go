// Package exit defines the exit codes of the binary. They are documented in
// docs/reference/cli.md, and scripts rely on them.
package exit

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The codes.
const (
	Complete = 0 // done; an answer is complete
	// An error without a code of its own.
	Failed     = 1
	Usage      = 2 // wrong arguments or configuration
	NotFound   = 3 // the answer is complete and does not have it
	Partial    = 4 // an answer lacks at least one region
	Unanswered = 5 // no router or node answered, or the router knows no region
	Denied     = 6 // the certificate does not permit the request

	Restart = 75 // a region node must start again after a reseed

	Disk = 74 // an fsync failed or the database is damaged; the supervisor starts the node again
	// Config says that a person must fix the configuration or the host first, so
	// supervisors do not restart the process. Usage has a different code because a
	// Go program that panics also ends with 2.
	Config = 78
)

// Error is an error with an exit code.
type Error struct {
	Code int
	Err  error // nil: the command has already printed everything
}

func (e *Error) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

func (e *Error) Unwrap() error { return e.Err }

// With attaches an exit code to err. If err is nil, the process exits without a
// message.
func With(code int, err error) error { return &Error{code, err} }

// Usagef is fmt.Errorf for an error with the code Usage.
func Usagef(format string, args ...any) error { return With(Usage, fmt.Errorf(format, args...)) }

// Code returns the exit code for err: that of an Error, else the one for its
// gRPC status, else Failed.
func Code(err error) int {
	if err == nil {
		return Complete
	}
	if own, ok := errors.AsType[*Error](err); ok {
		return own.Code
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return Unanswered
	}
	s, ok := status.FromError(err)
	if !ok {
		return Failed
	}
	switch s.Code() {
	case codes.PermissionDenied, codes.Unauthenticated:
		return Denied
	case codes.Unavailable, codes.DeadlineExceeded:
		return Unanswered
	}
	return Failed
}

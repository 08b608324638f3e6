package grpcapi

import (
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/region/actor"
	"github.com/firebreak-dev/firebreak/region/internal/machines/daemon"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// invalidError marks a request that is invalid in itself, regardless of the state of
// the node.
type invalidError struct{ err error }

func (e *invalidError) Error() string { return e.err.Error() }
func (e *invalidError) Unwrap() error { return e.err }

func invalid(format string, args ...any) error {
	return &invalidError{fmt.Errorf(format, args...)}
}

// behindError tells that this node did not receive a point before the timeout.
type behindError struct {
	point record.Position
	err   error
}

func (e *behindError) Error() string {
	return fmt.Sprintf("this node has not received %v yet", e.point)
}
func (e *behindError) Unwrap() error { return e.err }

// grpcError converts an error to a gRPC status. All handlers use it, so that an error
// has the same code everywhere.
func grpcError(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return nil
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(grpcCode(err), err.Error())
}

func grpcCode(err error) codes.Code {
	switch {
	case errors.As(err, new(*machine.NotOwnerError)), errors.As(err, new(*store.NotOwnerError)):
		return codes.PermissionDenied
	case errors.As(err, new(*invalidError)), errors.As(err, new(*ledger.LimitError)), errors.Is(err, store.ErrTooLarge):
		return codes.InvalidArgument
	case errors.As(err, new(*ledger.DestroyedError)), errors.As(err, new(*ledger.HandoverError)), errors.As(err, new(*ledger.MetadataError)),
		errors.As(err, new(*ledger.ShrinkError)), errors.As(err, new(*ledger.LostAddressError)),
		errors.Is(err, ddl.ErrSchemaMoved), errors.Is(err, ddl.ErrSchemaRests):
		return codes.FailedPrecondition
	case errors.As(err, new(*ledger.UnknownError)), errors.As(err, new(*actor.UnknownError)):
		return codes.NotFound
	case errors.As(err, new(*daemon.TakenError)):
		return codes.AlreadyExists
	case errors.As(err, new(*sqlite.LimitError)), errors.Is(err, sqlite.ErrNearlyFull):
		return codes.ResourceExhausted
	case errors.Is(err, context.Canceled):
		return codes.Canceled
	case errors.As(err, new(*store.NotBegunError)):
		return codes.Unavailable
	case errors.As(err, new(*behindError)), errors.Is(err, context.DeadlineExceeded):
		return codes.DeadlineExceeded
	case errors.Is(err, store.ErrClosed), errors.Is(err, hlc.ErrExhausted), errors.Is(err, throttle.ErrFull):
		return codes.Unavailable
	}
	return codes.Internal
}

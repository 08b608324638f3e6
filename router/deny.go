package router

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// checkDenied returns an error if the control file denies the app.
func (s *service) checkDenied(app fleet.App) error {
	if !s.control.DenyApp(app) {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "app %q is denied by %s of router %s", app, s.control.State().Source, s.cfg.Node)
}

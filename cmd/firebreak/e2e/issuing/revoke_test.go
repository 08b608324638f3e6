//go:build integration

package issuing

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestARevokedNodeIsCutOffAlsoAfterARestartWithGlobalDown(t *testing.T) {
	f := newFleet(t)
	token := f.token("--region", "iad")
	a := f.join(token, "region", "a")
	f.logs("joined and ready", a)
	thief := f.join(token, "region", "thief")
	f.logs("joined and ready", thief)
	status := func(c *client.Client) (s *regionv1.StatusResponse, err error) {
		err = c.AskNode(t.Context(), client.Region, func(ctx context.Context, conn *client.Conn) (err error) {
			s, err = conn.Region().Status(ctx, &regionv1.StatusRequest{})
			return err
		})
		return s, err
	}
	atA := client.Settings{Node: a.ip + ":7401"}
	cutOff := func() error {
		s, err := status(f.client(f.operator, atA))
		if err != nil {
			return err
		}
		for _, m := range s.GetMembers() {
			if m.GetNode() == "thief" && m.GetConnected() {
				return errors.New("they gossip")
			}
		}
		if _, err := status(f.client(thief.files(), atA)); exit.Code(err) != exit.Denied {
			return fmt.Errorf("a call with its certificate: %v", err)
		}
		return nil
	}
	if cutOff() == nil {
		t.Fatal("it is cut off before the revocation")
	}
	f.must("revoke", "thief", "--force")
	poll.Until(t, "cut off", cutOff)

	f.global.Kill()
	f.restart(a, f.program)
	poll.Until(t, "cut off after the restart", cutOff)
}

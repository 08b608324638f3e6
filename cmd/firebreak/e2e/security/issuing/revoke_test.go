//go:build integration

package issuing

import (
	"errors"
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestARevokedNodeIsCutOffAlsoAfterARestartWithGlobalDown(t *testing.T) {
	f := newFleet(t)
	token := f.Operator.Token(t, "--region", "iad")
	a := f.container(token, "region", "a")
	f.logs("joined and ready", a)
	thief := f.container(token, "region", "thief")
	f.logs("joined and ready", thief)
	atA := client.Settings{Node: a.IP + ":7401"}
	cutOff := func() error {
		s, err := f.regionStatus(f.client(f.operator, atA))
		if err != nil {
			return err
		}
		for _, m := range s.GetMembers() {
			if m.GetNode() == "thief" && m.GetConnected() {
				return errors.New("they gossip")
			}
		}
		if _, err := f.regionStatus(f.client(thief.Files("region"), atA)); exit.Code(err) != exit.Denied {
			return fmt.Errorf("a call with its certificate: %v", err)
		}
		return nil
	}
	if cutOff() == nil {
		t.Fatal("it is cut off before the revocation")
	}
	f.Operator.Run(t, "revoke", "thief", "--force")
	harness.AwaitCommands(t, "cut off", cutOff)

	f.first.Kill("global")
	a.Start(t, "region")
	harness.AwaitCommands(t, "cut off after the restart", cutOff)
}

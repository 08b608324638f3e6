//go:build alone

package issuing

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// It runs alone, because beside any other test, 50 nodes do not get enough of the processors.
func TestFiftyHostsJoinAtOnceWithOneToken(t *testing.T) {
	f := newFleet(t)
	f.polite = true
	token := f.Operator.Token(t, "--region", "iad", "--uses", "50")
	var hosts []process
	for i := range 50 {
		hosts = append(hosts, f.container(token, "region", fmt.Sprint("w", i)))
	}
	f.logs("joined and ready", hosts...)
	f.settled(2 + len(hosts))

	harness.AwaitCommands(t, "the region has three gateways", func() error {
		if r := f.Operator.Try(t, "region", "list", "-o", "json"); r.Code != 0 || strings.Count(r.Out, ":7401") != 3 {
			return errors.New(r.String())
		}
		return nil
	})
	f.publish(hosts[49], "m-1", "web", "192.0.2.7")
	f.Operator.Observe(t, "", "where", "web")
	late := f.AddHost("late")
	r := late.Try(t, append([]string{"join", token}, late.Flags()...)...)
	if !strings.Contains(r.Err, "50 of 50") {
		t.Errorf("the 51st host: %v", r)
	}
	secret := token[:30]
	for _, p := range append(hosts, process{f.first, "global"}) {
		if strings.Contains(p.Log(p.role), secret) {
			t.Errorf("the log of %s has the token", p.Name)
		}
	}
}

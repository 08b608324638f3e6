//go:build alone

package issuing

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// It runs alone, because beside any other test, 50 nodes do not get enough of the processors.
func TestFiftyHostsJoinAtOnceWithOneToken(t *testing.T) {
	f := newFleet(t)
	f.polite = true
	token := f.token("--region", "iad", "--uses", "50")
	var hosts []*process
	for i := range 50 {
		hosts = append(hosts, f.join(token, "region", fmt.Sprint("w", i)))
	}
	f.logs("joined and ready", hosts...)
	f.settled(2 + len(hosts))

	poll.Until(t, "the region has three gateways", func() error {
		if list := f.must("region", "list", "-o", "json"); strings.Count(list, ":7401") != 3 {
			return fmt.Errorf("the list of regions is %s", list)
		}
		return nil
	})
	f.publish(hosts[49], "m-1", "web", "192.0.2.7")
	f.must("where", "web")
	r := f.run("join", token, "--name", "late", "--address", f.global.ip, "--dir", filepath.Join(f.dir, "late"))
	if !strings.Contains(r.Err, "50 of 50") {
		t.Errorf("the 51st host: %v", r)
	}
	secret := strings.Fields(token)[2][:30]
	for _, p := range append(hosts, f.global) {
		if log, _ := os.ReadFile(p.Log); strings.Contains(string(log), secret) {
			t.Errorf("the log of %s has the token", p.name)
		}
	}
}

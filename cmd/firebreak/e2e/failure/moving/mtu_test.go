//go:build integration

package moving

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/wan"
)

func TestStatusNamesALinkThatDropsLargePacketsAndItsRemedyWorks(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	first.Init(t, "--region", "iad")
	w.site = w.abroad
	far := w.add("far")
	far.Join(t, first.Token(t, "--region", "fra"))
	first.Observe(t, "far", "status")

	w.abroad.Impair(wan.Fault{MaxPacket: 1400})
	awaitAdvice := func(title string) (out string) {
		harness.AwaitCommands(t, "status names the MTU under "+title, func() error {
			out = first.Try(t, "status").Out
			if !strings.Contains(out, title) || !strings.Contains(out, "small packets pass and large ones do not") {
				return errors.New(out)
			}
			return nil
		})
		t.Log(out)
		if strings.Contains(out, "firewall") {
			t.Errorf("status blames the firewall:\n%s", out)
		}
		return out
	}
	awaitAdvice("Large packets are lost")

	// Without its old connections, nothing shows that the node runs.
	far.boot("region")
	advice := awaitAdvice("Region not answering")

	command := regexp.MustCompile(`'ip (.*?)'`).FindStringSubmatch(advice)[1]
	for _, s := range []*server{first, far} {
		harness.Check(t, s.network.Configure(strings.Replace(command, "INTERFACE", "eth0", 1)))
	}
	first.Observe(t, "Nothing needs attention", "status")
}

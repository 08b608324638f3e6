//go:build integration

package routes

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

func (c *counter) testEnvoyCounts(t *testing.T) {
	t.Run("AnswersFailedTriesAndClientsThatLeave", c.testOutcomes)
	t.Run("AnAppWithoutAMachine", c.testNoMachine)
	t.Run("AHungOrKilledEdgeCostsNothing", c.testEnvoyWithoutEdge)
	t.Run("ATemplateWithoutTheLogsSaysSo", c.testEnvoyWithoutLogs)
}

func (c *counter) testEnvoyWithoutEdge(t *testing.T) {
	sendSome := func() {
		for range 20 {
			harness.Check(t, c.http.check(c.to("shop", "/"), "200"))
		}
	}
	errorsBefore := c.align(t, c.shop)
	before, err := os.ReadFile(c.proxyOutput())
	harness.Check(t, err)
	harness.Check(t, syscall.Kill(c.EdgePID(), syscall.SIGSTOP))
	sendSome()
	harness.Check(t, syscall.Kill(c.EdgePID(), syscall.SIGCONT))
	c.awaitCounts(t, c.shop, errorsBefore)

	c.KillEdge()
	sendSome()
	harness.Check(t, c.StartEdge(t.Context()))
	c.awaitCounting(t)
	c.align(t, c.shop)
	c.checkEnvoyIsQuiet(t, len(before))
}

// checkEnvoyIsQuiet reads Envoy's own log from an offset.
func (c *counter) checkEnvoyIsQuiet(t *testing.T, from int) {
	text, err := os.ReadFile(c.proxyOutput())
	harness.Check(t, err)
	for line := range strings.Lines(string(text[from:])) {
		if !strings.Contains(line, "StreamAggregatedResources") { // it logs its attempts to get its configuration
			t.Fatalf("without its edge, Envoy has written: %s", line)
		}
	}
}

func (c *counter) awaitCounting(t *testing.T) {
	harness.Await(t, "the edge counts", func() error { _, err := c.counts(t, c.shop); return err })
}

// It also runs the remedy.
func (c *counter) testEnvoyWithoutLogs(t *testing.T) {
	c.setEnvoyTemplate(t, withoutLogs(t))
	harness.Await(t, "the edge says why it does not count", func() error {
		if _, err := c.counts(t, c.shop); err == nil || !strings.Contains(err.Error(), "--example envoy-routes") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
	shipped, _ := proxyconfig.Text("envoy-routes")
	c.setEnvoyTemplate(t, shipped)
	c.awaitCounting(t)
}

// withoutLogs returns the template for Envoy's listeners, without the logs that count.
func withoutLogs(t *testing.T) string {
	shipped, _ := proxyconfig.Text("envoy-routes")
	text := regexp.MustCompile(`(?s)\s+upstream_log:.*?\n\{\{- end`).ReplaceAllString(shipped, "\n{{- end")
	if text == shipped {
		t.Fatal("the template has no logs")
	}
	return text
}

// setEnvoyTemplate returns once the edge has written the listeners with or without their logs.
func (f *front) setEnvoyTemplate(t *testing.T, template string) {
	dir := filepath.Join(f.Dir, "envoy")
	writeFile(t, dir, "listeners.yaml.tmpl", template)
	f.StopEdge()
	harness.Check(t, f.StartEdge(t.Context()))
	log := regexp.MustCompile("upstream_log")
	harness.Await(t, "the listeners follow the template", func() error {
		text, err := os.ReadFile(filepath.Join(dir, "listeners.yaml"))
		harness.Check(t, err)
		return oneOf("the log", log.FindString(string(text)), log.FindString(template))
	})
}

package internal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Dashboards and alerts of users name metrics. testdata/metrics.txt has all that were
// ever released. TestMetricsAreDocumented holds the page to what the roles serve.
func TestMetricsKeepTheirNames(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "reference", "metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	names, err := os.ReadFile(filepath.Join("testdata", "metrics.txt"))
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(string(names)) {
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("metric %s is gone: without a cause it reports 0", name)
		}
	}
}

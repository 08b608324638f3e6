package internal

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every alert names a section that says what ends it.
func TestEveryAlertHasARunbook(t *testing.T) {
	rules := readFile(t, root, "deploy/prometheus/alerts.yml")
	page := readFile(t, root, "docs/guides/alerts.md")
	names := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1)
	for _, m := range names {
		if !strings.Contains(page, "\n## "+m[1]+"\n") || !strings.Contains(rules, "docs/guides/alerts.md#"+strings.ToLower(m[1])+"\n") {
			t.Errorf("%s has no section of its name, or does not name it", m[1])
		}
	}
	if len(names) < 10 {
		t.Errorf("%d alerts", len(names))
	}
}

// An alert on a metric that nobody has would be silent for ever.
func TestRulesAndDashboardsUseMetricsThatExist(t *testing.T) {
	list := readFile(t, root, "docs/reference/metrics.md") // a test holds it to what processes register
	for _, file := range []string{"prometheus/alerts.yml", "grafana/fleet.json", "grafana/region.json", "grafana/router.json"} {
		names := regexp.MustCompile(`\bfirebreak_\w+`).FindAllString(readFile(t, root, "deploy", file), -1)
		for _, name := range names {
			if !strings.Contains(list, "`"+strings.TrimSuffix(name, "_bucket")+"`") {
				t.Errorf("%s: there is no metric %s", file, name)
			}
		}
		if len(names) == 0 {
			t.Errorf("%s names no metric", file)
		}
	}
}

// The notices say so. A library for the page would have to be added to them.
func TestTheWebPageHasNoThirdPartyFiles(t *testing.T) {
	foreign := regexp.MustCompile(`(?i)copyright|licen[cs]e|\.min\.|\.woff|\.ttf`)
	for _, path := range filesBelow(t, filepath.Join(root, "router/web/page")) {
		if sign := foreign.FindString(path + readFile(t, path)); sign != "" {
			t.Errorf("%s has %q: if it is a third party's, add it to deploy/package/notices", path, sign)
		}
	}
}

func TestTheLinksOfTheInstalledManualWork(t *testing.T) {
	installed := t.TempDir()
	layout := exec.CommandContext(t.Context(), "deploy/package/layout", os.DevNull, installed)
	layout.Dir = root
	if out, err := layout.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	doc := filepath.Join(installed, "usr/share/doc/firebreak")
	readFile(t, doc, "docs/README.md")
	for _, page := range filesBelow(t, doc) {
		if filepath.Ext(page) != ".md" {
			continue
		}
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(readFile(t, page), ""), -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), m[1])); err != nil && !strings.Contains(m[1], ":") {
				t.Errorf("%s links to %s, which deploy/package/layout does not install", strings.TrimPrefix(page, installed), m[1])
			}
		}
	}
}

func filesBelow(t *testing.T, dir string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// readFile returns the text of the file whose path has these parts.
func readFile(t *testing.T, parts ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(parts...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

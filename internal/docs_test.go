package internal

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// root is the repository's folder.
const root = ".."

func markdown(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := filepath.WalkDir(root, func(path string, d os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "node_modules" || d.Name() == ".git" || d.Name() == ".tools") {
			return filepath.SkipDir
		}
		if filepath.Ext(path) == ".md" {
			data, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			out[path] = string(data)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

var code = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")

var (
	link    = regexp.MustCompile(`\]\(([^)#]*)#?([^)]*)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	dropped = regexp.MustCompile(`[^\p{L}\p{N}_ -]`) // from a heading, to make its anchor
)

func TestLinksInDocsLeadSomewhere(t *testing.T) {
	pages := markdown(t)
	anchors := map[string]bool{}
	for path, text := range pages {
		for _, m := range heading.FindAllStringSubmatch(text, -1) {
			anchors[path+"#"+strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
		}
	}
	for path, text := range pages {
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(text, ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			to := path
			if m[1] != "" {
				to = filepath.Join(filepath.Dir(path), m[1])
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s links to %s, which is not there", path, m[1])
			} else if m[2] != "" && !anchors[to+"#"+m[2]] {
				t.Errorf("%s links to %s#%s, which has no such heading", path, m[1], m[2])
			}
		}
	}
}

var testName = regexp.MustCompile("`(Test[A-Z][A-Za-z0-9_]+)`")

// A page that says "this test holds it" must name one that exists.
func TestTestsNamedInDocsExist(t *testing.T) {
	have := map[string]bool{}
	for _, f := range testFiles(t) {
		for _, name := range f.tests {
			have[name] = true
		}
	}
	for path, text := range markdown(t) {
		for _, m := range testName.FindAllStringSubmatch(text, -1) {
			if !have[m[1]] {
				t.Errorf("%s names %s, which does not exist", path, m[1])
			}
		}
	}
}

var goBlock = regexp.MustCompile("(?s)\n```go\n(.*?)```")

// The Go code in a guide is a part of a program that tests compile and run.
func TestGuidesShowTheProgramsThatAreTested(t *testing.T) {
	for program, page := range map[string]string{"workerd": "worker-daemon.md", "proxy": "route.md"} {
		code, err := os.ReadFile(filepath.Join(root, "deploy/examples", program, "main.go"))
		if err != nil {
			t.Fatal(err)
		}
		guide, err := os.ReadFile(filepath.Join(root, "docs/guides", page))
		if err != nil {
			t.Fatal(err)
		}
		blocks := goBlock.FindAllStringSubmatch(string(guide), -1)
		if len(blocks) == 0 {
			t.Errorf("docs/guides/%s shows no Go code", page)
		}
		for _, b := range blocks {
			if !strings.Contains(string(code), b[1]) {
				t.Errorf("docs/guides/%s shows code that deploy/examples/%s/main.go does not have:\n%s", page, program, b[1])
			}
		}
	}
}

func TestArchitectureFitsOnAFewPages(t *testing.T) {
	data, err := os.ReadFile(filepath.Join(root, "docs/architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(data), "\n"); n > 250 {
		t.Errorf("docs/architecture.md has %d lines, want at most 250", n)
	}
}

func TestEachStepOfAnUpdateNamesPackagesThatExist(t *testing.T) {
	page := manual(t)[filepath.Join(root, "docs/architecture.md")]
	steps := regexp.MustCompile(`(?m)^\d+\. \*\*(.*?)\*\*(?: \(([^)]*)\))?`).FindAllStringSubmatch(page, -1)
	if len(steps) == 0 {
		t.Fatal("docs/architecture.md has no numbered steps")
	}
	for _, step := range steps {
		names := code.FindAllString(step[2], -1)
		if len(names) == 0 {
			t.Errorf("the step %s names no package", step[1])
		}
		for _, name := range names {
			files, err := filepath.Glob(filepath.Join(root, strings.Trim(name, "`"), "*.go"))
			if err != nil || len(files) == 0 {
				t.Errorf("the step %s names %s, which is not a package", step[1], name)
			}
		}
	}
}

// manual returns the README and the pages below docs, by path.
func manual(t *testing.T) map[string]string {
	t.Helper()
	pages := markdown(t)
	maps.DeleteFunc(pages, func(path, _ string) bool {
		return path != filepath.Join(root, "README.md") && !strings.HasPrefix(path, filepath.Join(root, "docs"))
	})
	return pages
}

func TestEveryPageIsInTheIndex(t *testing.T) {
	pages := manual(t)
	index := pages[filepath.Join(root, "docs/README.md")] + pages[filepath.Join(root, "docs/when-it-is-down.md")]
	for path := range pages {
		name := strings.TrimPrefix(path, filepath.Join(root, "docs")+"/")
		if filepath.Base(name) != "README.md" && filepath.Dir(name) != "adr" && !strings.Contains(index, "("+name) {
			t.Errorf("docs/README.md does not link to %s", name)
		}
	}
}

// Releases have numbers. The outputs of the claims name the build that printed them.
func TestTheManualNamesNoCommits(t *testing.T) {
	commit := regexp.MustCompile(`\b[0-9a-f]{7,8}\b`)
	for path, text := range manual(t) {
		for _, word := range commit.FindAllString(code.ReplaceAllString(text, ""), -1) {
			if strings.ContainsAny(word, "0123456789") {
				t.Errorf("%s names the commit %s: write the number of the release", path, word)
			}
		}
	}
}

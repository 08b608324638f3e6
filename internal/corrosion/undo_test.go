package corrosion

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUndoFileIsRotatedAndSurvivesACutLine(t *testing.T) {
	u := undoFile{path: filepath.Join(t.TempDir(), "new", "undo"), limit: 5}
	for i := range undoFiles + 3 {
		if err := u.append(fmt.Appendf(nil, "line %d\n", i)); err != nil {
			t.Fatal(err)
		}
	}
	files, _ := filepath.Glob(u.path + "*")
	if oldest, _ := os.ReadFile(fmt.Sprint(u.path, ".", undoFiles-1)); len(files) != undoFiles || string(oldest) != "line 3\n" {
		t.Errorf("%d files, and the oldest has %q", len(files), oldest)
	}
	if err := os.WriteFile(u.path, []byte("cut"), 0o600); err != nil || u.append([]byte("whole\n")) != nil {
		t.Fatal(err)
	}
	if text, _ := os.ReadFile(u.path); string(text) != "cut\nwhole\n" {
		t.Errorf("the file has %q", text)
	}
}

func FuzzSavedRows(f *testing.F) {
	const start = `{"side":"firebreak","table":"t","row":`
	for _, seed := range []string{start + `{"id":"a","v":{"blob":"00"}}}`, start + `{"v":1e999}}`, start + "null}", "null", "{", "\n"} {
		f.Add(seed)
	}
	definitions := map[string]*definition{"t": parseDefinition("t", "(id PRIMARY KEY, v)")}
	f.Fuzz(func(t *testing.T, text string) {
		if rows, err := parseSaved(strings.NewReader(text), new(Node), definitions); err == nil && len(rows["t"]) == 0 {
			t.Error("neither rows nor an error")
		}
	})
}

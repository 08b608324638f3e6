package journal_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/system/journal"
)

func TestOnlyLinesForTheJournalGetTheirPriority(t *testing.T) {
	for otherInode, want := range []string{"<4> <3> <6> <3> <3> ", `tim {"t tim one two `} {
		f, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		var s syscall.Stat_t
		if err := syscall.Stat(f.Name(), &s); err != nil {
			t.Fatal(err)
		}
		t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", s.Dev, s.Ino+uint64(otherInode)))
		out := journal.ByLevel(f)
		slog.New(slog.NewTextHandler(out, nil)).Warn("slow")
		slog.New(slog.NewJSONHandler(out, nil)).Error("broken")
		slog.New(slog.NewTextHandler(out, nil)).Info("fine", "level", "ERROR")
		fmt.Fprintln(journal.At(journal.Error, f), "one\ntwo")
		f.Close()
		text, _ := os.ReadFile(f.Name())
		got := ""
		for line := range strings.Lines(string(text)) {
			got += line[:3] + " "
		}
		if got != want {
			t.Errorf("the lines begin with %q, want %q", got, want)
		}
	}
}

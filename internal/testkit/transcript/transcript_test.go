package transcript_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

func TestAnOutputBelongsToTheShellBlockBeforeIt(t *testing.T) {
	got, err := transcript.Parse("```sh\na\n```\n\n```sh\nb\n```\nIt prints:\n```output\nc\n```\n```toml\nd\n```\n")
	if err != nil {
		t.Fatal(err)
	}
	want := []transcript.Block{{Commands: "a\n"}, {Commands: "b\n", Output: "c\n"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("blocks (-want +got):\n%s", diff)
	}
	if _, err := transcript.Parse("```sh\na\n```\n```toml\nb\n```\n```output\nc\n```\n"); err == nil {
		t.Error("an output after a TOML block was accepted")
	}
}

func TestOnlyIdsTimesPortsAndWaitsMayDiffer(t *testing.T) {
	for _, c := range []struct {
		shown, printed string
		same           bool
	}{
		{"web  3f9c1a2b7d10  10.0.0.1:32768", "web 0123456789ab 10.0.0.1:41000", true},
		{"up for 1m5s, since 2027-01-04T18:20:00Z", "up for 250ms, since 2031-12-01T01:02:03.5Z", true},
		{"a | b\n---+---\nhttp://127.0.0.1:8080", "a    | b\n-----+----\n\nhttp://127.4.0.9:8080\n", true},
		{"join fb1_…\n…\ndone", "join fb1_xyz\none\ntwo\ndone", true},
		{"…\ndone", "done", true},
		{"ready", "waiting: the file is not up to date yet\nwaiting for the regions\nready", true},
		{"ready", "waiting: the file is not up to date yet", false},
		{"ready", "firebreak: gave up waiting for the regions\nready", false},
		{"3 machines", "4 machines", false},
		{"10.0.0.1:8080", "10.0.0.1:8081", false},
		{"10.0.0.1:8080", "10.0.0.2:8080", false},
		{"one\ntwo", "one\nwarning\ntwo", false},
		{"one\ntwo", "two\none", false},
		{"one", "one\ntwo", false},
		{"two", "one\ntwo", false},
		{"one …", "one a\ntwo", false},
		{"a.c", "abc", false},
	} {
		err := transcript.Block{Output: c.shown}.Check(c.printed)
		if (err == nil) != c.same {
			t.Errorf("shown %q, printed %q: %v", c.shown, c.printed, err)
		}
	}
}

func TestEachBlockOfAScriptIsComparedWithItsOwnOutput(t *testing.T) {
	blocks := []transcript.Block{{Commands: "a\n", Output: "one\n"}, {Commands: "b\n"}, {Commands: "c\n", Output: "two\n"}}
	printing := func(first, second string) string { // the script has the marks, so it can stand for its output
		marks := func(b transcript.Block) []string { return strings.Split(b.Script(strings.NewReplacer()), "'") }
		a, c := marks(blocks[0]), marks(blocks[2])
		return strings.Join([]string{a[3], first, a[5], "noise", c[3], second, c[5]}, "\n")
	}
	if err := transcript.CheckScript(blocks, printing("one", "two")); err != nil {
		t.Error(err)
	}
	if transcript.CheckScript(blocks, printing("two", "one")) == nil {
		t.Error("swapped outputs were accepted")
	}
	if transcript.CheckScript(blocks, "one\ntwo\n") == nil {
		t.Error("commands that never ran were accepted")
	}
}

func TestTheCommandsOfAScriptCanReadWhatThePageShows(t *testing.T) {
	block := transcript.Block{Commands: `printf %s "$page_shows"` + "\n", Output: "run 'echo $HOME'\n`id` \"a\\b\"\n"}
	printed, err := exec.CommandContext(t.Context(), "bash", "-c", block.Script(strings.NewReplacer())).Output()
	if err != nil {
		t.Fatal(err)
	}
	if err := transcript.CheckScript([]transcript.Block{block}, string(printed)); err != nil {
		t.Error(err)
	}
}

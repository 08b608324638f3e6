package files

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// fixture is a directory of service files, which has no watcher.
type fixture struct {
	*directory
	t *testing.T
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{&directory{path: filepath.Join(t.TempDir(), "services")}, t}
	f.must(os.Mkdir(f.path, 0o755))
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) file(name string) string { return filepath.Join(f.path, name) }

func (f *fixture) write(name, text string) {
	f.t.Helper()
	f.must(os.MkdirAll(filepath.Dir(f.file(name)), 0o755))
	f.must(os.WriteFile(f.file(name), []byte(text), 0o644))
}

// state lists the machines as ID:PORT, ID:kept or ID:refused, and returns their errors.
func (f *fixture) state() (machines, errs string) {
	list, err := f.list(f.t.Context())
	if err != nil {
		return "error", err.Error()
	}
	var words []string
	for _, m := range list {
		switch errs += fmt.Sprintln(m.Err); {
		case m.Err == nil:
			words = append(words, fmt.Sprint(m.ID, ":", m.Services[0].Port))
		case m.Keep:
			words = append(words, m.ID+":kept")
		default:
			words = append(words, m.ID+":refused")
		}
	}
	return strings.Join(words, " "), errs
}

func (f *fixture) expect(machines string, errs ...string) {
	f.t.Helper()
	got, gotErrs := f.state()
	if got != machines {
		f.t.Errorf("machines %q, want %q\n%s", got, machines, gotErrs)
	}
	for _, want := range errs {
		if !strings.Contains(gotErrs, want) {
			f.t.Errorf("no error has %q:\n%s", want, gotErrs)
		}
	}
}

func TestEditorsFilesAreIgnoredAndMisnamedOnesAreNamed(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{
		"a.toml", "B.TOML", "c.toml.txt", "a.json", ".a.toml.swp", ".#a.toml", "._a.toml", "#a.toml#", "a.toml~",
		"a.toml.bak", "a.toml.dpkg-old", "4913", "README.md", "old/d.toml",
	} {
		f.write(name, "port = 80")
	}
	f.expect("B:80 a.json:refused a:80 c.toml.txt:refused", "c.toml.txt is ignored")
}

func TestADisabledFileIsNotListed(t *testing.T) {
	f := newFixture(t)
	f.write("a.toml", "enable = true\nport = 80")
	f.expect("a:80")
	f.write("a.toml", "enable = false\nport = 80")
	f.expect("")
	f.write("b.toml", "id = 'a'\nport = 81")
	f.expect("a:81")
}

func TestAMisspeltOrMisplacedEnablePublishesNothing(t *testing.T) {
	for _, line := range []string{
		"enabled = false", "enabel = false", "disabled = true", `enable = "false"`,
		"[check]\nenable = false", "[[service]]\nname = 'b'\nport = 81\nenable = false",
	} {
		t.Run(line, func(t *testing.T) {
			f := newFixture(t)
			f.write("a.toml", "port = 80\n"+line)
			f.expect("a:kept", "enable")
		})
	}
}

func TestFilesOfOtherSystemsAreRead(t *testing.T) {
	f := newFixture(t)
	f.write("a.toml", "\ufeff# Notepad\r\nport = 80\r\n")
	f.write("b.toml", "\xff\xfep\x00o\x00r\x00t\x00=\x008\x001\x00")
	f.expect("a:80 b:81")
}

func TestUnreadableFileKeepsItsMachineAndTheOthersGoOn(t *testing.T) {
	f := newFixture(t)
	f.write("good.toml", "port = 80")
	f.write("huge.toml", "port = 80"+strings.Repeat("\n", maxSize))
	f.write("dir.toml/a", "")
	f.must(syscall.Mkfifo(f.file("pipe.toml"), 0o644))
	f.must(os.Symlink("nowhere", f.file("link.toml")))
	f.expect("dir:kept good:80 huge:kept link:kept pipe:kept",
		"huge.toml: over the limit", "pipe.toml: not a regular file", "link.toml is a link to a missing file")
}

func TestBrokenFileKeepsTheIDThatItHad(t *testing.T) {
	f := newFixture(t)
	f.write("a.toml", "id = 'inner'\nport = 80")
	f.expect("inner:80")
	for _, text := range []string{"", "id = 'inn'"} {
		f.write("a.toml", text)
		f.expect("inner:kept")
	}
	f.last = nil // as after a restart
	f.write("a.toml", "port = eighty\nid = 'inner'")
	f.expect("inner:kept")
	f.must(os.Remove(f.file("a.toml")))
	f.expect("")
}

func TestFileThatReturnsDuringAListKeepsItsMachine(t *testing.T) {
	f := newFixture(t)
	f.write("a.toml", "port = 80")
	f.expect("a:80")
	found := map[string]worker.Machine{} // it was away while the directory was read
	held := map[string]bool{}
	f.holdAbsent(found, held)
	if f.keepReplaced(found, held); len(found) != 1 {
		t.Errorf("machines %v", found)
	}
}

func TestTwoFilesWithOneIDAreBothNamed(t *testing.T) {
	f := newFixture(t)
	f.write("a.toml", "port = 80")
	f.write("b.toml", "id = 'a'\nport = 81")
	f.expect("a:kept", `a.toml and b.toml both have the id "a"`)
}

func TestMissingDirectoryIsAnErrorAndNoEmptyList(t *testing.T) {
	f := newFixture(t)
	f.must(os.Remove(f.path))
	f.expect("error", "no such file or directory: create it")
	f.must(syscall.Mkfifo(f.path, 0o644))
	f.expect("error", "not a directory")
}

func BenchmarkList(b *testing.B) {
	d := &directory{path: b.TempDir()}
	for i := range 1000 {
		text := fmt.Appendf(nil, "app = 'web'\nport = %d\n[check]\npath = '/healthz'\n", 1000+i)
		if err := os.WriteFile(fmt.Sprintf("%s/m%d.toml", d.path, i), text, 0o644); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		if all, err := d.list(b.Context()); len(all) != 1000 {
			b.Fatal(len(all), err)
		}
	}
}

func TestOnlyMachinesOnThisHostEndWithTheBoot(t *testing.T) {
	f := newFixture(t)
	f.write("host.toml", "port = 1")
	f.write("loopback.toml", "port = 2\naddress = '127.0.0.1'")
	f.write("remote.toml", "port = 3\naddress = '2001:db8::7'")
	source, err := New(Config{Dir: f.path})
	f.must(err)
	if !source.Verify || source.Forgets != worker.ForgetsAll {
		t.Errorf("source %+v", source)
	}
	machines, err := source.List(t.Context())
	f.must(err)
	if len(machines) != 3 || machines[0].Fixed || machines[1].Fixed || !machines[2].Fixed {
		t.Errorf("machines %+v", machines)
	}
}

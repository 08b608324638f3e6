package mention

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyTheAccessLogsOfTheBlockHTTPCount(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("output.conf", "access_log syslog:server=127.0.0.1:7704;")
	write("log.inc", "access_log /var/log/a.log main;")
	write("site.conf", "server { access_log off; include log.inc; }")
	write("whole.inc", "http { access_log 'off'; }")
	var s LogScanner
	for text, want := range map[string]Logs{
		"http { include *.conf; }":                             LogsUnset,
		"stream { access_log a b; } http { # access_log a;\n}": LogsUnset,
		"http # mine\n{ access_log offline.log; }":             LogsOn,
		"http { include log.inc; include nginx.conf; }":        LogsOn,
		"http { access_log off; include log.inc; }":            LogsOff,
		"include whole.inc;":                                   LogsOff,
	} {
		write("nginx.conf", text)
		if got := s.AccessLogs(filepath.Join(dir, "output.conf"), []string{"nginx.conf"}); got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}

func FuzzAnOutlineNamesOnlyWhatItsTextHas(f *testing.F) {
	f.Add("http { access_log off; include a; }")
	f.Fuzz(func(t *testing.T, text string) {
		if o := outlineOf(text); len(o.includes) > len(text) || (o.logs != LogsUnset && len(text) < len("access_log")) {
			t.Errorf("got %+v", o)
		}
	})
}

package session

import (
	"path/filepath"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestFaultFilesAreReadHoweverTheyWereSaved(t *testing.T) {
	wide := func(text string) string {
		s, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		return writeFile(t, s)
	}
	s := small(t, filepath.Join(t.TempDir(), "dev"))
	s.Script, s.Latency = wide("3s kill region iad\r\n9s heal\r\n"), wide("iad * 2ms\r\n")
	if _, err := s.readFaults(nil); err != nil || len(s.steps) != 2 {
		t.Errorf("%d steps, %v", len(s.steps), err)
	}
}

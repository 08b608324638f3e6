package clone

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/system/machineid"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func worker(t *testing.T) Role {
	return Role{Path: filepath.Join(t.TempDir(), "worker.toml"), File: &config.Worker{}}
}

func TestAMissingMachineIDShowsNoCopyAndErasesNoRecord(t *testing.T) {
	r := worker(t)
	for _, id := range []string{"", "a", "", "b", "a"} {
		t.Setenv(machineid.Variable, id)
		err := r.Check(t.Context(), "")
		if err == nil {
			_, err = r.RecordStart()
		}
		if (err != nil) != (id == "b") {
			t.Errorf("with the id %q: %v", id, err)
		}
	}
}

func FuzzAMoveIsAcceptedWhateverTheRecordSays(f *testing.F) {
	f.Add(`{"machine_id":"a","verdict":"a copy","former":"x","moved_at":"2026-01-01T00:00:00Z"}`)
	f.Add(`{"machine_id":`)
	f.Fuzz(func(t *testing.T, text string) {
		t.Setenv(machineid.Variable, "b")
		r := worker(t) // it has no certificate, so it dials nothing
		if err := errors.Join(os.WriteFile(r.RecordFile(), []byte(text), 0o600), Adopt(t.Context(), "", r), r.Check(t.Context(), "")); err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyANewAddressIsAMove(t *testing.T) {
	for advertised, want := range map[string]bool{"203.0.113.1:7601": false, "203.0.113.2:7601": false, "203.0.113.3:7601": true} {
		f := &config.Router{}
		f.GRPC.Advertise = advertised
		r := Role{Path: filepath.Join(t.TempDir(), "router.toml"), File: f}
		if err := r.write(origin{HostKey: "key", Address: "203.0.113.1:7601", Former: "203.0.113.2:7601"}); err != nil {
			t.Fatal(err)
		}
		if moved, err := r.RecordStart(); err != nil || moved != want {
			t.Errorf("at %s: moved is %v, %v", advertised, moved, err)
		}
	}
}

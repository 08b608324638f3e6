//go:build integration

package backup_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/s3test"
)

// Any tool moves copies between a directory and a bucket. Both give the same answers.
func TestABucketIsTreatedAsADirectory(t *testing.T) {
	dir, database, _ := copies(t)
	server := s3test.Start(t)
	if err := os.CopyFS(filepath.Join(server.Dir, "fleet"), os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	text := func(answer any, err error) string {
		data, _ := json.Marshal(answer)
		return fmt.Sprintf("%s; exit code %d: %v\n", data, exit.Code(err), err)
	}
	answers := func(dir string) string {
		return text(list(t, dir, "")) + text(list(t, dir, "w9")) +
			text(backup.Verify(t.Context(), newest(dir, "w1"))) +
			text(backup.Verify(t.Context(), of(dir, "w1", 90*time.Second))) +
			text(backup.Verify(t.Context(), of(dir, "w1", -time.Hour)))
	}
	want := strings.ReplaceAll(answers(dir), dir, "s3://copies/fleet")
	if got := answers(server.Address); got != want {
		t.Errorf("a bucket:\n%swant:\n%s", got, want)
	}
	if got, err := restore(t, newest(server.Address, "w1")); err != nil || !got.Moment.Equal(last) {
		t.Errorf("restore: %+v, %v", got, err)
	}
	object := strings.Replace(server.Address, "fleet", "by-hand/copy.db", 1)
	for _, want := range []int{exit.Complete, exit.Failed} {
		if _, err := backup.Create(t.Context(), database, object); exit.Code(err) != want {
			t.Errorf("create: %v, want exit code %d", err, want)
		}
	}
	b, err := os.ReadFile(filepath.Join(server.Dir, "by-hand", "copy.db"))
	if err != nil || !bytes.HasPrefix(b, []byte("SQLite format 3")) {
		t.Errorf("the copy has %d bytes, %v", len(b), err)
	}
	server.Fault(s3test.Gone)
	if _, err := list(t, server.Address, ""); !fails(err, exit.Unanswered) {
		t.Errorf("without an answer: %v", err)
	}
}

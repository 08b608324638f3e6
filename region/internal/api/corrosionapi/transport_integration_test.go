//go:build integration

package corrosionapi_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/region/internal/api/corrosionapi"
)

// curl runs curl with these arguments and returns the response.
func (s *server) curl(stdin string, args ...string) string {
	s.t.Helper()
	args = append([]string{"-sS", "--max-time", "60", "-H", "content-type: application/json", "--data-binary", "@-"}, args...)
	cmd := exec.Command("curl", args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("curl %v: %v\n%s", args, err, out)
	}
	return blot(string(out))
}

// Every kind of request gets the right response and is executed once: a body of 900
// KiB, a chunked one, one after `Expect: 100-continue`, HTTP/2 with prior knowledge,
// and twenty requests on one connection.
func TestEveryKindOfHTTPRequestWorksWithCurl(t *testing.T) {
	need.Program(t, "curl")
	s := newServer(t, corrosionapi.Config{})
	base := "http://" + s.addr + "/v1/"
	large := strings.Repeat("x", 900<<10)
	if testing.Short() {
		large = large[:70<<10] // more than the first window of HTTP/2
	}
	for name, how := range map[string][]string{
		"upgrade": {"--http2"}, "prior knowledge": {"--http2-prior-knowledge"}, "1.1": {"--http1.1"},
		"chunked": {"--http1.1", "-H", "Transfer-Encoding: chunked"}, "expect": {"--http1.1", "-H", "Expect: 100-continue"},
		"expect, chunked": {"--http1.1", "-H", "Expect: 100-continue", "-H", "Transfer-Encoding: chunked"},
	} {
		t.Run(name, func(t *testing.T) {
			s := *s
			s.t = t
			// A row has at most 64 KiB, so a large body needs many rows.
			var rows []string
			for i := range 15 {
				rows = append(rows, fmt.Sprintf(`["INSERT INTO types (id, t) VALUES (?, ?)", ["%s %d", "%s"]]`, name, i, large[:60<<10]))
			}
			got := s.curl("["+strings.Join(rows, ",")+"]", append(how, base+"transactions")...)
			if strings.Count(got, `"rows_affected":1`) != 15 || !strings.Contains(got, `"version":`) {
				t.Fatalf("transaction: %.300s", got)
			}
			body := fmt.Sprintf(`["SELECT count(*), sum(length(t)) FROM types WHERE id LIKE ?", ["%s %%"]]`, name)
			want := fmt.Sprintf("{\"row\":[1,[15,%d]]}\n", 15*(60<<10))
			if got := s.curl(body, append(how, base+"queries")...); !strings.Contains(got, want) {
				t.Errorf("query: %s", got)
			}
		})
	}
	// Twenty requests on one connection.
	var urls []string
	for range 20 {
		urls = append(urls, base+"queries")
	}
	args := append([]string{"--http1.1", "-w", "%{num_connects} "}, urls...)
	if got := s.curl(`"SELECT 42"`, args...); strings.Count(got, "[1,[42]]") != 20 || strings.Count(got, "\n0 ") < 19 {
		t.Errorf("twenty on one connection: %s", got)
	}
}

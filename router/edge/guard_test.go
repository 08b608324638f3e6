package edge_test

import (
	"crypto/tls"
	"errors"
	"io"
	"os"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

func TestARevokedScraperLosesItsConnection(t *testing.T) {
	r := routertest.Start(t)
	cfg := config(t, r)
	cfg.Metrics = "127.0.0.1:0"
	e, _ := run(t, cfg)
	scraper := r.Client.Client(identity.HasRole("test", identity.Client), "http/1.1")
	conn, err := tls.Dial("tcp", e.Addresses().Metrics, scraper)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: edge\r\n\r\n")
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	cfg.Identity.SetRevoked(map[identity.Holder]bool{r.Client.Holder(): true})
	if _, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection is still open")
	}
}

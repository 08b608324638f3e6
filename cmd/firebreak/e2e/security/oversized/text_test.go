//go:build integration

package oversized

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

const (
	apiLimit = 8<<20 - 100 // of a body at /api/v1
	v1Limit  = 16<<20 - 100
	sqlLimit = sqltext.MaxStatement - 100
	items    = sqltext.MaxTokens/2 - 10 // of a list in SQL
)

// list returns n items between commas.
func list(item string, n int) string { return item + strings.Repeat(","+item, n-1) }

// fill returns as many items as fit a size.
func fill(item string, size int) string { return list(item, size/(len(item)+1)) }

// machines returns a long list in which only the last machine is wrong.
func machines(n, metadata int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, `{"id":"m%d","app":"web","state":"started","metadata":{"x":"%s"}},`, i, strings.Repeat("x", metadata))
	}
	return `{"machines":[` + b.String() + `{}]}`
}

func floodHTTP(t *testing.T, node, router *process) {
	post := func(p *process, address, path, what, body string) {
		response, err := p.HTTPClient().Post("http://"+address+path, "application/json", strings.NewReader(body))
		harness.Check(t, err)
		answer, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if response.StatusCode == http.StatusOK || len(answer) == 0 || len(answer) > 4<<10 {
			t.Errorf("%s at %s: %s, with %d bytes: %.200s", what, path, response.Status, len(answer), answer)
		}
		p.survives(t, what+" at "+path)
	}
	address := node.file.(*config.Region).HTTP.Listen
	for _, c := range [][3]string{
		{"/api/v1/publish", "empty machines", `{"machines":[` + fill("{}", apiLimit) + `]}`},
		{"/api/v1/publish", "fewer empty machines", `{"machines":[` + list("{}", 119_000) + `]}`},
		{"/api/v1/reconcile", "empty services", `{"machines":[` + list(`{"services":[`+list("{}", 49_000)+`]}`, 3) + `]}`},
		{"/api/v1/reconcile", "many machines", machines(49_000, 100)},
		{"/api/v1/reconcile", "large machines", machines(500, 16_000)},
		{"/api/v1/withdraw", "one id", `{"ids":["` + strings.Repeat("x", apiLimit) + `"]}`},
		{"/api/v1/health", "brackets", strings.Repeat("[", apiLimit)},
		{"/api/v1/exec", "arguments", `{"statements":[` + list(`{"args":[`+list("1", 99_000)+`]}`, 3) + `]}`},
		{"/api/v1/query", "commas", `{"sql":"SELECT ` + fill("1", apiLimit) + `"}`},
		{"/api/v1/query", "fewer commas", `{"sql":"SELECT ` + list("1", items) + `"}`},
		{"/v1/transactions", "empty statements", `[` + fill(`""`, v1Limit) + `]`},
		{"/v1/transactions", "arguments", `[` + list(`["",[`+list("1", 9)+`]]`, 99_000) + `]`},
		{"/v1/transactions", "missing arguments", `[` + list(`["?32766",{}]`, 99_000) + `]`},
		{"/v1/transactions", "commas", `[["` + fill("1", v1Limit) + `",{}]]`},
		{"/v1/queries", "fewer commas", `["SELECT ` + fill("1", sqlLimit) + `",{}]`},
		{"/v1/subscriptions", "commas", `"SELECT ` + fill("1", v1Limit) + `"`},
		{"/v1/subscriptions", "fewer commas", `"SELECT ` + list("1", items) + `"`},
	} {
		post(node, address, c[0], c[1], c[2])
	}
	post(router, router.file.(*config.Router).HTTP.Listen, "/api/v1/query", "arguments", `{"args":[`+list("1", 99_000)+`]}`)
}

func floodPostgres(t *testing.T, p *process, database string) {
	for _, c := range [][2]string{
		{"commas", "SELECT " + fill("1", sqlLimit)},
		{"fewer commas", "SELECT " + list("1", items)},
		{"brackets", "SELECT " + strings.Repeat("(", items) + strings.Repeat(")", items)},
		{"a sum", "SELECT id" + strings.Repeat("+1", items) + " FROM fleet_current"},
		{"statements", strings.Repeat("x;", items)},
		{"the catalog", "SELECT " + list("1", items) + " FROM pg_class"},
		{"a long text", strings.Repeat(",", 4<<20-100)},
	} {
		conn, err := pgconn.Connect(t.Context(), "postgres://me@"+p.IP+":7604/"+database+"?sslmode=disable&statement_timeout=1min")
		harness.Check(t, err)
		_, err = conn.Exec(t.Context(), c[1]).ReadAll()
		_ = conn.Close(t.Context())
		if _, refused := errors.AsType[*pgconn.PgError](err); !refused {
			t.Fatalf("%s: want a refusal, got %v", c[0], err)
		}
		p.survives(t, c[0]+" over PostgreSQL")
	}
}

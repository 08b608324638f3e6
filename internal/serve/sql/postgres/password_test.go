package postgres_test

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"google.golang.org/grpc/test/bufconn"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
)

// memoryPort is a port with TLS and the token "secret", which works in virtual time.
type memoryPort struct {
	network.Network
	port
	listener *bufconn.Listener
	ca       *certtest.Authority
	log      strings.Builder // read it after stop
}

func serveInMemory(t *testing.T) *memoryPort {
	m := &memoryPort{listener: bufconn.Listen(1 << 16), ca: certtest.New(t, "acme")}
	cfg := nodeOf(openDB(t, 0))
	cfg.Port = postgres.Port{TLS: true, Token: "secret"}
	cfg.Identity = m.ca.Source(identity.ID{Role: identity.Node, Region: "iad", Name: "w1"})
	cfg.Network = m
	cfg.Logger = slog.New(slog.NewTextHandler(&m.log, nil))
	m.port = serve(t, cfg)
	return m
}

func (m *memoryPort) Listen(string) (net.Listener, error) { return m.listener, nil }

func (m *memoryPort) logIn(through *bufconn.Listener, parameters string) (*pgconn.PgConn, error) {
	cfg, err := pgconn.ParseConfig("postgres://me@127.0.0.1/fleet?sslmode=require&sslnegotiation=direct&" + parameters)
	if err != nil {
		return nil, err
	}
	cfg.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	cfg.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) { return through.DialContext(ctx) }
	conn, err := pgconn.ConnectConfig(m.t.Context(), cfg)
	if err == nil {
		m.t.Cleanup(func() { conn.Close(context.Background()) })
	}
	return conn, err
}

// relay passes one connection on, with another member's certificate. seen gets what the client sent.
func (m *memoryPort) relay() (_ *bufconn.Listener, seen <-chan string) {
	listener := bufconn.Listen(1 << 16)
	member := m.ca.Source(identity.ID{Role: identity.Client, Name: "edge"}, "127.0.0.1").Public()
	member.NextProtos = []string{"postgresql"}
	sent := make(chan string, 1)
	go func() {
		in, _ := listener.Accept() // both listeners are open
		out, _ := m.listener.Dial()
		defer out.Close()
		client := tls.Server(in, member)
		server := tls.Client(out, &tls.Config{InsecureSkipVerify: true})
		go io.Copy(client, server)
		var text strings.Builder
		io.Copy(io.MultiWriter(&text, server), client)
		sent <- text.String()
	}()
	return listener, sent
}

func TestImpostorCannotReadOrRelayThePassword(t *testing.T) {
	m := serveInMemory(t)
	const bound = "password=secret&channel_binding=require"
	if _, err := m.logIn(m.listener, bound); err != nil {
		t.Fatal(err)
	}
	relay, seen := m.relay()
	if _, err := m.logIn(relay, bound); err == nil || !strings.Contains(err.Error(), "channel binding failed") {
		t.Fatalf("through a relay, the error is %v", err)
	}
	if text := <-seen; strings.Contains(text, "secret") {
		t.Errorf("the relay saw %q", text)
	}
	relay, _ = m.relay()
	if _, err := m.logIn(relay, "password=secret&channel_binding=disable"); err != nil {
		t.Errorf("the remedy for a proxy of one's own fails: %v", err)
	}
}

func TestTokenMayHaveAnyCharacters(t *testing.T) {
	cfg := nodeOf(openDB(t, 0))
	for _, token := range []string{"a b,c", "pa\u0308sswo\u0308rd", "tab\tand\xff"} {
		cfg.Token = token
		serve(t, cfg).connect("password=" + url.PathEscape(token))
	}
}

func TestFailedLoginsAreLoggedWithTheAddressAtABoundedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := serveInMemory(t)
		for i := range 26 {
			if i == 25 {
				time.Sleep(time.Minute)
			}
			_, err := m.logIn(m.listener, "password=guess")
			wantCode(t, "28P01", err)
		}
		m.stop()
		time.Sleep(time.Minute)
		if log := m.log.String(); strings.Count(log, "peer=bufconn") != 21 || !strings.Contains(log, "unlogged=5") {
			t.Errorf("the log is:\n%s", log)
		}
	})
}

func TestSessionCannotOutliveItsCertificate(t *testing.T) {
	for _, role := range []identity.Role{identity.Operator, identity.Client} {
		synctest.Test(t, func(t *testing.T) {
			m := serveInMemory(t)
			forAnHour := m.ca.Files(identity.ID{Role: role, Name: "ann" + identity.ReaderSuffix})
			conn, err := m.logIn(m.listener, "sslcert="+forAnHour.Cert+"&sslkey="+forAnHour.Key)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(59 * time.Minute)
			if err := conn.Exec(t.Context(), "BEGIN; SELECT 1").Close(); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			_, err = conn.ReceiveMessage(ctx)
			wantCode(t, "28000", err)
		})
	}
}

func FuzzNoLoginWithoutThePassword(f *testing.F) {
	cfg := nodeOf(openDB(f, 0))
	cfg.Token = "secret"
	p := serve(f, cfg)
	f.Add("SCRAM-SHA-256", "n,,n=,r=abc", "c=biws,r=abc,p=")
	f.Add("SCRAM-SHA-256-PLUS", "p=tls-server-end-point,,n=,r=abc", "")
	f.Add("PLAIN", "", "")
	f.Fuzz(func(t *testing.T, mechanism, first, proof string) {
		conn, err := net.Dial("tcp", p.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		client := pgproto3.NewFrontend(conn, conn)
		client.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "me"}})
		client.Send(&pgproto3.SASLInitialResponse{AuthMechanism: mechanism, Data: []byte(first)})
		client.Send(&pgproto3.SASLResponse{Data: []byte(proof)})
		for err = client.Flush(); err == nil; {
			var message pgproto3.BackendMessage
			message, err = client.Receive()
			switch m := message.(type) {
			case *pgproto3.AuthenticationOk:
				t.Fatal("the client is logged in")
			case *pgproto3.ErrorResponse:
				if m.Code == "XX000" {
					t.Fatal(m.Message)
				}
			}
		}
	})
}

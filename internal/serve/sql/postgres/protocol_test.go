package postgres_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"reflect"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"
)

// exchange sends messages and Sync, and returns a word for each answer.
func (c *client) exchange(messages ...pgproto3.FrontendMessage) string {
	c.t.Helper()
	f := c.PgConn().Frontend()
	for _, m := range append(messages, &pgproto3.Sync{}) {
		f.Send(m)
	}
	if err := f.Flush(); err != nil {
		c.t.Fatal(err)
	}
	var words []string
	for {
		m, err := f.Receive()
		switch m := m.(type) {
		case nil:
			c.t.Fatal(err)
		case *pgproto3.ReadyForQuery:
			return strings.Join(words, " ")
		case *pgproto3.DataRow:
			words = append(words, fmt.Sprintf("%s", m.Values))
		case *pgproto3.ErrorResponse:
			words = append(words, m.Code)
		case *pgproto3.CommandComplete:
			words = append(words, string(m.CommandTag))
		case *pgproto3.PortalSuspended:
			words = append(words, "…")
		}
	}
}

func (c *client) wantAnswers(want string, messages ...pgproto3.FrontendMessage) {
	c.t.Helper()
	if got := c.exchange(messages...); got != want {
		c.t.Errorf("answers are %q, want %q", got, want)
	}
}

func TestPortalIsReadInPartsUntilItsTransactionEnds(t *testing.T) {
	c := serveNode(t).connect()
	c.run("BEGIN")
	next := &pgproto3.Execute{Portal: "p", MaxRows: 2}
	c.wantAnswers("[1 1] [2 2] …", &pgproto3.Parse{Query: manyRows(3, 1)}, &pgproto3.Bind{DestinationPortal: "p"}, next)
	c.want("[7]", "SELECT 7")
	c.wantAnswers("[3 3] SELECT 1", next)
	c.run("COMMIT")
	c.wantAnswers("34000", next)
}

func TestErrorSkipsMessagesUntilSync(t *testing.T) {
	c := serveNode(t).connect()
	insert := []pgproto3.FrontendMessage{&pgproto3.Parse{Query: "INSERT INTO things (id) VALUES ('a') RETURNING id"}, &pgproto3.Bind{}}
	c.wantAnswers("26000", append(append([]pgproto3.FrontendMessage{&pgproto3.Bind{PreparedStatement: "nope"}}, insert...), &pgproto3.Execute{})...)
	c.wantAnswers("", append(insert, &pgproto3.Describe{ObjectType: 'P'})...) // Describe writes nothing
	c.want("", ids)
	c.wantAnswers("08P01", &pgproto3.Parse{Query: "SELECT $1"}, &pgproto3.Bind{})
	c.wantAnswers("22P03", &pgproto3.Parse{Query: "SELECT $1::int"}, &pgproto3.Bind{ParameterFormatCodes: []int16{1}, Parameters: [][]byte{{1}}})
	c.wantAnswers("42804", &pgproto3.Parse{Query: "SELECT id FROM things WHERE n > $1", ParameterOIDs: []uint32{pgtype.TimestampOID}})
	c.wantAnswers("42601", &pgproto3.Parse{Query: "SELECT 1; SELECT 2"})
}

func TestWhatASessionHoldsIsLimitedAndFreed(t *testing.T) {
	p := serveNode(t)
	c := p.connect()
	fill := func() (statements int) {
		for c.exchange(&pgproto3.Parse{Name: fmt.Sprint(statements), Query: "SELECT '" + strings.Repeat("x", 1e6) + "'"}) != "53000" {
			statements++
		}
		return statements
	}
	first := fill()
	p.connect().want("[1]", "SELECT 1")
	c.run("DEALLOCATE ALL")
	if again := fill(); first == 0 || again != first {
		t.Errorf("the session held %d statements, and then %d", first, again)
	}

	head := binary.BigEndian.AppendUint32([]byte{'Q'}, 1<<30)
	if _, err := c.PgConn().Conn().Write(head); err != nil {
		t.Fatal(err)
	}
	_, err := c.PgConn().ReceiveMessage(t.Context())
	wantCode(t, "54000", err)
}

func TestNewerMinorVersionIsNegotiatedDown(t *testing.T) {
	p := serveNode(t)
	for _, version := range []uint32{3<<16 | 1, 3<<16 | 2, 3<<16 | 3, 3<<16 | 9999} {
		conn, err := net.Dial("tcp", p.addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		f := pgproto3.NewFrontend(conn, conn)
		f.Send(&pgproto3.StartupMessage{ProtocolVersion: version, Parameters: map[string]string{"user": "me", "_pq_.new": ""}})
		if err := f.Flush(); err != nil {
			t.Fatal(err)
		}
		for _, want := range []pgproto3.BackendMessage{
			&pgproto3.NegotiateProtocolVersion{NewestMinorProtocol: 3 << 16, UnrecognizedOptions: []string{"_pq_.new"}},
			&pgproto3.AuthenticationOk{},
		} {
			if got, err := f.Receive(); !reflect.DeepEqual(got, want) {
				t.Errorf("version %x: got %+v, %v; want %+v", version, got, err, want)
			}
		}
	}
}

// failOnLog fails a test at the first line of a log.
type failOnLog struct{ t testing.TB }

func (w failOnLog) Write(line []byte) (int, error) {
	w.t.Errorf("%s", line)
	return len(line), nil
}

func FuzzSession(f *testing.F) {
	encode := func(messages ...pgproto3.FrontendMessage) (b []byte) {
		for _, m := range messages {
			b, _ = m.Encode(b)
		}
		return b
	}
	hello := encode(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"statement_timeout": "100"}})
	f.Add(false, encode(&pgproto3.SSLRequest{}, &pgproto3.CancelRequest{SecretKey: []byte("abcd")}))
	f.Add(false, []byte("GET / HTTP/1.1\r\n\r\n"))
	f.Add(true, encode(&pgproto3.Query{String: "BEGIN; SET LOCAL a.b TO 1; DELETE FROM things RETURNING *; SHOW ALL; END"}))
	f.Add(true, encode(
		&pgproto3.Parse{Query: "SELECT n, $2 FROM things WHERE id = ANY($1)"}, &pgproto3.Describe{ObjectType: 'S'},
		&pgproto3.Bind{Parameters: [][]byte{[]byte("{a}"), nil}, ResultFormatCodes: []int16{1}}, &pgproto3.Describe{ObjectType: 'P'},
		&pgproto3.Execute{MaxRows: 1}, &pgproto3.Close{ObjectType: 'S'}, &pgproto3.Execute{}, &pgproto3.Sync{},
	))
	f.Fuzz(func(t *testing.T, loggedIn bool, input []byte) {
		cfg := nodeOf(openDB(t, 0))
		cfg.Logger = slog.New(slog.NewTextHandler(failOnLog{t}, nil)) // a session logs its panic
		p := serve(t, cfg)
		conn, err := net.Dial("tcp", p.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if loggedIn {
			input = append(bytes.Clone(hello), input...)
		}
		go func() {
			_, _ = conn.Write(input)
			_ = conn.(*net.TCPConn).CloseWrite()
		}()
		_, _ = io.Copy(io.Discard, conn)
		p.connect().run("DELETE FROM things")
	})
}

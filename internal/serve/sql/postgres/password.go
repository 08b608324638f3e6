package postgres

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/xdg-go/scram"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// See https://www.postgresql.org/docs/15/sasl-authentication.html
const (
	scramPlain      = "SCRAM-SHA-256"
	scramBound      = "SCRAM-SHA-256-PLUS" // the proof covers the server's certificate, so no relay can use it
	scramIterations = 4096                 // PostgreSQL's default
)

// newVerifier returns a SCRAM server that accepts a password with any user name.
func newVerifier(password string) (*scram.Server, error) {
	client, err := scram.SHA256.NewClient("", password, "")
	if err != nil { // as in PostgreSQL, a password that SASLprep rejects counts as it is
		client, err = scram.SHA256.NewClientUnprepped("", password, "")
	}
	if err != nil {
		return nil, err
	}
	stored, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: rand.Text(), Iters: scramIterations})
	if err != nil {
		return nil, err
	}
	return scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) { return stored, nil })
}

// tlsConfig returns the server's configuration, and makes the handshake set s.binding. A renewal may
// replace the certificate between the handshake and the login.
func (s *session) tlsConfig() *tls.Config {
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config, err := s.server.tls.GetConfigForClient(hello)
		if err == nil {
			seenByClient := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{config.Certificates[0].Leaf}}
			s.binding, _ = scram.NewTLSServerEndpointBinding(seenByClient) // a signature with Ed25519 has none
		}
		return config, err
	}}
}

// checkPassword has the client prove that it knows the token.
func (s *session) checkPassword() error {
	offered := []string{scramPlain}
	if s.binding.IsSupported() {
		offered = []string{scramBound, scramPlain}
	}
	first, err := challenge[*pgproto3.SASLInitialResponse](s, pgproto3.AuthTypeSASL, &pgproto3.AuthenticationSASL{AuthMechanisms: offered})
	if err != nil {
		return err
	}
	binds := strings.HasPrefix(string(first.Data), "p=")
	if !slices.Contains(offered, first.AuthMechanism) || binds != (first.AuthMechanism == scramBound) {
		return s.refuseProof("")
	}
	conversation := s.server.verifier.NewConversationWithChannelBinding(s.binding)
	answer, err := conversation.Step(string(first.Data))
	if err != nil {
		return s.refuseProof(answer)
	}
	proof, err := challenge[*pgproto3.SASLResponse](s, pgproto3.AuthTypeSASLContinue, &pgproto3.AuthenticationSASLContinue{Data: []byte(answer)})
	if err != nil {
		return err
	}
	answer, err = conversation.Step(string(proof.Data))
	if err != nil || !conversation.Valid() {
		return s.refuseProof(answer)
	}
	s.send(&pgproto3.AuthenticationSASLFinal{Data: []byte(answer)})
	return nil
}

// challenge sends one message of a login, and returns the client's answer.
func challenge[Answer pgproto3.FrontendMessage](s *session, kind uint32, m pgproto3.BackendMessage) (answer Answer, _ error) {
	s.send(m)
	if s.flush() != nil || s.in.SetAuthType(kind) != nil {
		return answer, errHangUp
	}
	message, err := s.in.Receive()
	if _, leaves := message.(*pgproto3.Terminate); leaves || err != nil {
		return answer, errHangUp // psql hangs up to ask its user for the password
	}
	answer, ok := message.(Answer)
	if !ok {
		return answer, s.refuseProof("")
	}
	return answer, nil
}

// refuseProof returns the error for one of SCRAM's failures. It quotes nothing that the client sent.
func (s *session) refuseProof(failure string) error {
	switch failure {
	case scram.ErrInvalidProof:
		return sqlstate.WrongPassword.Errorf("wrong password").WithHint("The password is the content of %s.token_file, "+
			"without the trailing newline. The server reads that file only at startup.", s.server.cfg.Name)
	case scram.ErrChannelBindingsDontMatch, scram.ErrServerDoesSupportChannelBinding:
		return sqlstate.NotAuthorized.Errorf("channel binding failed: a program between the client and this port decrypts the connection").
			WithHint("If that is your own proxy, connect with channel_binding=disable.")
	}
	return sqlstate.ProtocolViolation.Errorf("invalid SCRAM message").
		WithHint("Use a driver that supports %s, and a user name without a comma or =.", scramPlain)
}

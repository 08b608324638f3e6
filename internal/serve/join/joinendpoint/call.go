package joinendpoint

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const dialTime = 3 * time.Second

// UntrustedError says that a server has not proved to be a global node of the token's fleet. The
// secret was not sent.
type UntrustedError struct{ Err error }

func (e *UntrustedError) Error() string { return e.Err.Error() }

// Call sends a request to the join endpoint at an address, if the server is a global node of the token's fleet.
func Call(
	ctx context.Context, via network.Network, address string, t token.Token, request *issuerv1.JoinRequest,
) (*issuerv1.JoinResponse, error) {
	dialing, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	raw, err := via.Dial(dialing, address)
	if err != nil {
		_, plain := rpc.Explain(err)
		return nil, fmt.Errorf("cannot connect (%w): start the global node, or open its TCP port for this host", plain)
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	_ = raw.SetDeadline(time.Now().Add(sendTime + answerTime)) // it fails only if the connection is closed
	conn := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{rpc.JoinProtocol},
		InsecureSkipVerify: true, // VerifyConnection checks the token's authority and the URI instead of the host name
		VerifyConnection: func(cs tls.ConnectionState) error {
			if err := checkServer(cs.PeerCertificates, t); err != nil {
				return &UntrustedError{err}
			}
			return nil
		},
	})
	if err := conn.Handshake(); rpc.IsAlert(err) {
		return nil, fmt.Errorf("it is busy, or is not a global node (%w)", err)
	} else if err != nil {
		return nil, err
	}
	if err := writeMessage(conn, request); err != nil {
		return nil, err
	}
	var response issuerv1.JoinResponse
	if err := readMessage(conn, &response, maxResponse); err != nil {
		return nil, fmt.Errorf("read the response: %w", err)
	}
	return &response, nil
}

// checkServer checks the certificates of a server, among which is that of its authority.
func checkServer(certs []*x509.Certificate, t token.Token) error {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	for _, c := range certs[1:] {
		if slices.Contains(t.Pins, identity.Fingerprint(c)) {
			if err := identity.CheckAuthority(c, time.Now()); err != nil {
				return err
			}
			options.Roots.AddCert(c)
		} else {
			options.Intermediates.AddCert(c)
		}
	}
	_, err := certs[0].Verify(options)
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return fmt.Errorf("its certificate is valid from %v to %v, but this host's clock shows %v: set the clock",
			invalid.Cert.NotBefore.UTC(), invalid.Cert.NotAfter.UTC(), time.Now().UTC().Truncate(time.Second))
	} else if err != nil {
		return errors.New("its certificate is not signed by the CA that the token names. " +
			"If the CA was replaced, create a new token with 'firebreak token create'")
	}
	id, err := identity.FromCertificate(certs[0])
	if err == nil {
		err = identity.HasRole(t.Fleet, identity.Global)(id)
	}
	if err != nil {
		return fmt.Errorf("it is not a global node of the token's fleet: %w", err)
	}
	return nil
}

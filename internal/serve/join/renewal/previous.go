package renewal

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// replace makes a process use a renewed certificate, and keeps the previous one beside it.
func replace(ctx context.Context, source *identity.Source, key *identity.Key, chain []*x509.Certificate) error {
	old, _ := source.Chain()
	err := identity.ReplaceFile(previousFile(source.Files()), identity.EncodeCerts(old...), 0o644)
	if err == nil {
		err = source.Files().Switch(key, chain)
	}
	if err != nil {
		return fmt.Errorf("write the new certificate: %w", err)
	}
	_, err = source.Reload(ctx)
	return err
}

// goBackIfEarly returns to the previous certificate if that is valid and the one in use is not yet.
// That happens once a clock is corrected that was weeks ahead both here and at the issuer.
func goBackIfEarly(ctx context.Context, source *identity.Source, log *slog.Logger) {
	current, _ := source.Chain()
	if !time.Now().Before(current[0].NotBefore) {
		return
	}
	files := source.Files()
	files.Cert = previousFile(files)
	previous, err := identity.Load(files) // the key file still has its key
	if err != nil || previous.Holder() != source.Holder() {
		return // there is none, and the alarm about the certificate stays
	}
	chain, _ := previous.Chain()
	if source.Verify(chain, time.Now()) != nil {
		return
	}
	if err = identity.ReplaceFile(source.Files().Cert, identity.EncodeCerts(chain...), 0o644); err == nil {
		_, err = source.Reload(ctx)
	}
	log.Warn("the certificate is not valid yet: going back to the previous one",
		"not_before", current[0].NotBefore, "err", err)
}

// Package certexpiry decides whether the certificate of a process needs attention. The process's log
// and the fleet's alarms share this rule, so they agree.
package certexpiry

import (
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// AuthorityPrefix begins the common name of a CA from 'firebreak init' or 'firebreak tls init'. Firebreak's
// commands can replace only such a CA.
const AuthorityPrefix = "Firebreak authority of "

// Notice is how long before a certificate expires the alarm begins.
// Certificates that are valid for less than three times as long are renewed by
// programs; for them the alarm begins in the last third of their validity.
const Notice = 14 * 24 * time.Hour

// NoticeFrom returns when the expiry of a certificate becomes an alarm.
func NoticeFrom(notBefore, notAfter time.Time) time.Time {
	return notAfter.Add(-min(Notice, notAfter.Sub(notBefore)/3))
}

// State is the state of a certificate at one time.
type State int

// The states, from the least to the most urgent.
const (
	Valid    State = iota
	Expiring       // it expires soon, and no automatic renewal prevents that
	Overdue        // the process should have renewed it by now
	Early          // it is not valid yet
	Expired
)

// A renewal is overdue after a fifth of the certificate's life, and at most after maxRenewalDelay.
// A process that has just started gets at most renewAfterStart.
const (
	maxRenewalDelay = time.Hour
	renewAfterStart = time.Minute
)

// Of returns the most urgent state of a process's certificate, by the process's own clock. It
// returns Valid if the facts have no certificate.
func Of(f *clusterv1.Facts) State {
	c := f.GetCertificate()
	switch now := f.GetClockUnixMs(); {
	case c.GetNotAfterUnixMs() == 0:
	case now > c.GetNotAfterUnixMs():
		return Expired
	case now < c.GetNotBeforeUnixMs():
		return Early
	case isOverdue(f):
		return Overdue
	case c.GetRenewsUnixMs() > 0 && c.GetIssuer() == "": // it is about to renew
	case c.GetNoticeUnixMs() > 0 && now >= c.GetNoticeUnixMs():
		return Expiring
	}
	return Valid
}

func isOverdue(f *clusterv1.Facts) bool {
	c := f.GetCertificate()
	grace := min(maxRenewalDelay.Milliseconds(), (c.GetNotAfterUnixMs()-c.GetNotBeforeUnixMs())/5)
	overdue := max(c.GetRenewsUnixMs()+grace, f.GetStartedUnixMs()+min(grace, renewAfterStart.Milliseconds()))
	return c.GetRenewsUnixMs() > 0 && f.GetClockUnixMs() > overdue
}

package alarm

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/certexpiry"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Limits of the facts of a process. From here on they are alarms.
const (
	MaxFsync   = 2 * time.Second
	MaxCrashes = 3 // within CountWindow
)

// CountWindow is the time over which a process counts its crashes, and the deaths of its peers.
const CountWindow = 10 * time.Minute

// FindingsOf returns all that is wrong according to the facts of one process, by its own clock:
// with its disk, its certificate and its starts, and the findings that it has raised.
func FindingsOf(f *clusterv1.Facts) (out Findings) {
	out.raiseDisk(f.GetDisk())
	out.raiseCertificate(f)
	if n := f.GetCrashes(); n >= MaxCrashes {
		out.Raise(Crashes, Args{"count": strconv.Itoa(int(n))})
	}
	return append(out, FindingsFromProto(f.GetAlarms())...)
}

// OfCertificate returns the texts of the findings about a certificate at a time, each with its remedy.
func OfCertificate(c *clusterv1.Certificate, now time.Time) []string {
	return FindingsOf(&clusterv1.Facts{ClockUnixMs: now.UnixMilli(), Certificate: c}).Texts()
}

func (fs *Findings) raiseDisk(d *clusterv1.Disk) {
	switch {
	case d.GetWriteError() != "":
		fs.Raise(DiskUnwritable, Args{"path": d.GetPath(), "error": d.GetWriteError()})
	case d != nil && d.FreeBytes != nil && d.GetFreeBytes() < d.GetNeededBytes():
		fs.Raise(DiskLow, Args{"path": d.GetPath(), "free": megabytes(d.GetFreeBytes()), "needed": megabytes(d.GetNeededBytes())})
	}
	if d.GetFsyncMs() >= MaxFsync.Milliseconds() {
		fs.Raise(DiskSlow, Args{"path": d.GetPath(), "fsync": fmt.Sprintf("%.1f s", float64(d.GetFsyncMs())/1000)})
	}
}

func (fs *Findings) raiseCertificate(f *clusterv1.Facts) {
	c := f.GetCertificate()
	switch certexpiry.Of(f) {
	case certexpiry.Expired:
		fs.Raise(CertificateExpired, expiryArgs(c, c.GetNotAfterUnixMs()))
	case certexpiry.Early:
		fs.Raise(CertificateEarly, Args{"date": date(c.GetNotBeforeUnixMs()), "file": c.GetFile()})
	case certexpiry.Overdue:
		fs.Raise(RenewalOverdue, overdueArgs(c))
	case certexpiry.Expiring:
		fs.Raise(CertificateExpires, expiryArgs(c, c.GetNotAfterUnixMs()))
	}
	if c.GetUnusable() != "" {
		fs.Raise(CertificateUnusable, Args{"error": strings.ReplaceAll(c.GetUnusable(), "\n", "; ")})
	}
	if c.GetLacksHost() != "" {
		fs.Raise(CertificateHost, Args{"file": c.GetFile(), "host": c.GetLacksHost()})
	}
}

// expiryArgs describes a certificate that expires at a time. c may be nil.
func expiryArgs(c *clusterv1.Certificate, unixMS int64) Args {
	switch joined := c.GetIssuingKey() != ""; {
	case c.GetIssuer() != "" && joined, strings.HasPrefix(c.GetIssuer(), "CN="+certexpiry.AuthorityPrefix):
		return Args{"date": date(unixMS), "authority": c.GetIssuer()}
	case c.GetIssuer() != "":
		return Args{"date": date(unixMS), "issuer": c.GetIssuer(), "issuer_file": c.GetIssuerFile()}
	case joined:
		return Args{"date": date(unixMS), "issued": cmp.Or(c.GetFile(), "the certificate")}
	}
	return Args{"date": date(unixMS), "file": cmp.Or(c.GetFile(), "the certificate")}
}

func megabytes(n uint64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }

func date(unixMS int64) string { return time.UnixMilli(unixMS).UTC().Format("January 2, 15:04 UTC") }

package trouble

// The kinds whose first row is in this file.
const (
	BadCertificate Kind = "bad-certificate" // new certificate files cannot be used
	Disk           Kind = "disk"            // the database's disk or write-ahead log has a problem
	SlowDisk       Kind = "disk-slow"       // an fsync takes seconds
	Renewal        Kind = "renewal"         // a process cannot renew its certificate
	Restarts       Kind = "restarts"        // a process keeps crashing
)

// The causes that the facts of one process show.
const (
	DiskUnwritable      Cause = "disk-unwritable"
	DiskLow             Cause = "disk-low"
	DiskSlow            Cause = "disk-slow"
	CertificateExpires  Cause = "certificate-expires"
	CertificateExpired  Cause = "certificate-expired"
	RenewalOverdue      Cause = "renewal-overdue"
	CertificateEarly    Cause = "certificate-early"
	CertificateUnusable Cause = "certificate-unusable"
	CertificateHost     Cause = "certificate-host"
	Crashes             Cause = "crashes"
)

// renewSteps have the arguments of expiryArgs and addRejoinArgs. A command that finds the authority
// of its own certificate has "own" and "dir".
var renewSteps = []Step{
	{Text: "Renew {file} on the host that has the authority, and copy it and its key back; the process needs no restart. To see how", Command: firebreak("tls", "renew", "--help")},
	{Text: "Renew it", Command: firebreak("tls", "renew", "{own}", "--dir", "{dir}")},
	{Text: "The certificate in question is that of its issuer {issuer}: put the issuer's new certificate into {issuer_file} on every host, and issue the certificates again if it has a new key."},
	{Text: "The certificate in question is that of {authority}: replace the fleet's authority. To see how", Command: firebreak("authority", "--help")},
	{Text: "Start {global}: a global node replaces its expired certificate itself. If its log says that it cannot, it must join again."},
	{Text: "Make a token for {group}", Command: firebreak("token", "create", "--region", "{token_region?}", "--role", "{token_role?}")},
	{Text: "Join again on its host, with the line of a new token. That replaces {issued}, and the process keeps its name and its data."},
}

var hostRows = []Row{
	{
		Cause: DiskUnwritable, Kind: Disk, Severity: Critical, Alert: "FirebreakDiskFull", Title: "Cannot write",
		Text:  []string{"The process cannot write: {error}."},
		Steps: []Step{{Text: "Make room on the disk of {path}, or repair it."}},
	},
	{
		Cause: DiskLow, Kind: Disk, Severity: Warning, Alert: "FirebreakDiskFull", Title: "Disk almost full", Becomes: DiskUnwritable,
		Text:  []string{"The disk has {free} left, and the process needs {needed}.", "Its writes will soon fail."},
		Steps: []Step{{Text: "Make room on the disk of {path}."}},
	},
	{
		Cause: DiskSlow, Kind: SlowDisk, Severity: Warning, Alert: "FirebreakDiskSlow", Title: "Slow disk",
		Text:  []string{"An fsync takes {fsync}, so writes wait or time out."},
		Steps: []Step{{Text: "Reduce the load on the disk of {path}, or replace it."}},
	},
	{
		Cause: CertificateExpires, Kind: Certificate, Severity: Notice, Alert: "FirebreakCertificateEnds", Title: "Certificate expires", Becomes: CertificateExpired,
		Text:  []string{"The certificate expires on {date}.", "Then other processes refuse every new connection."},
		Steps: renewSteps,
	},
	{
		Cause: CertificateExpired, Kind: Certificate, Severity: Critical, Alert: "FirebreakCertificateEnds", Title: "Certificate expired",
		Text:  []string{"The certificate expired on {date}, so other processes refuse every new connection."},
		Steps: renewSteps,
	},
	{
		Cause: RenewalOverdue, Kind: Renewal, Severity: Warning, Alert: "FirebreakRenewalOverdue", Title: "Certificate is not renewed",
		Text: []string{
			"The certificate expires at {expires}, and its renewal is overdue.", "The last attempt ended with: {error}.",
			"After the expiry other processes refuse every new connection, and the host must join again with a token.",
		},
		Steps:       []Step{{Text: "Check that a global node runs, that the process reaches its gRPC port, and that their clocks agree. The process keeps trying."}},
		FollowsHere: []Kind{Clock, BadCertificate}, FollowsNear: []Kind{GlobalSilent},
	},
	{
		Cause: CertificateEarly, Kind: Certificate, Severity: Critical, Title: "Certificate not valid yet",
		Text:        []string{"The certificate in {file} is valid from {date}, and the host's clock shows an earlier time.", "Until then other processes may refuse it."},
		Steps:       []Step{{Text: "Set the clock, or issue the certificate again."}},
		FollowsHere: []Kind{Clock},
	},
	{
		Cause: CertificateUnusable, Kind: BadCertificate, Severity: Warning, Title: "Certificate files unusable",
		Text:  []string{"The certificate files cannot be used: {error}.", "The process keeps the last good ones, and would not start again."},
		Steps: []Step{{Text: "Put a matching certificate, key and authority in their place."}},
	},
	{
		Cause: CertificateHost, Kind: BadCertificate, Severity: Warning, Title: "Certificate lacks the address",
		Text:  []string{"The certificate in {file} does not name {host}, where clients dial the process.", "Prometheus, curl and other clients that check host names refuse it."},
		Steps: []Step{{Text: "Issue it again with --host {host}. To see how", Command: firebreak("tls", "issue", "--help")}},
	},
	{
		Cause: Crashes, Kind: Restarts, Severity: Warning, Alert: "FirebreakNodeRestarts", Title: "Keeps crashing",
		Text:  []string{"The process crashed or was killed {count} times in ten minutes."},
		Steps: []Step{{Text: "Read its log: the reason stands before each start."}},
	},
}

package alarm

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

// renewSteps have the arguments of expiryArgs and addRejoinArgs. For a command's own certificate, they
// have those of client.RenewalArgs.
var renewSteps = []Step{
	{Text: "Renew {file} on the host that has the CA key. Then copy the new certificate and its private key to the process's host. The process needs no restart. To see how", Command: firebreak("tls", "renew", "--help")},
	{Text: "Renew the certificate", Command: firebreak("tls", "renew", "{own}", "--dir", "{dir}", "--ttl", "{ttl}")},
	{Text: "Request a new certificate", Command: firebreak("access", "request", "{operator}", "--ttl", "{ttl}")},
	{Text: "Ask an operator to invite you again", Command: firebreak("access", "invite", "{reader}")},
	{Text: "This is the certificate of the CA {issuer}. Put the CA's new certificate into {issuer_file} on every host. If the CA has a new key, also reissue all certificates."},
	{Text: "This is the CA certificate {authority}. Replace the fleet's certificate authority. To see how", Command: firebreak("authority", "--help")},
	{Text: "Start {global}: a global node replaces its expired certificate itself. If its log says that the replacement failed, the node must join again."},
	{Text: "Create a join token for {group}", Command: firebreak("token", "create", "--region", "{token_region?}", "--role", "{token_role?}")},
	{Text: "On the process's host, run the join command that is printed with the new token. This replaces {issued}; the process keeps its name and data."},
}

var hostRows = []Row{
	{
		Cause: DiskUnwritable, Kind: Disk, Severity: Critical, Alert: "FirebreakDiskFull", Title: "Cannot write to disk",
		Text: []string{
			"The process cannot write to its disk: {error}.",
			"It cannot report new machines or failed checks, so its machines are only backups while at least half of their app's machines in {region} are fine.",
		},
		Steps: []Step{
			{Text: "Free up space on the disk that holds {path}, or repair the disk."},
			{Text: "Until then, to send traffic to the other workers of {region} first, however few they are", Command: firebreak("drain", "{place}"), Host: "{place}"},
			{Text: "To send no traffic at all to a machine in {region}, drain that machine. To see how", Command: firebreak("drain", "--help")},
		},
	},
	{
		Cause: DiskLow, Kind: Disk, Severity: Warning, Alert: "FirebreakDiskFull", Title: "Disk almost full", Becomes: DiskUnwritable,
		Text:  []string{"The disk has {free} left, and the process needs {needed}.", "Its writes will soon fail."},
		Steps: []Step{{Text: "Free up space on the disk that holds {path}."}},
	},
	{
		Cause: DiskSlow, Kind: SlowDisk, Severity: Warning, Alert: "FirebreakDiskSlow", Title: "Slow disk",
		Text:  []string{"An fsync takes {fsync}, so writes wait or time out."},
		Steps: []Step{{Text: "Reduce the load on the disk that holds {path}, or replace the disk."}},
	},
	{
		Cause: CertificateExpires, Kind: Certificate, Severity: Notice, Alert: "FirebreakCertificateEnds", Title: "Certificate expires", Becomes: CertificateExpired,
		Text:  []string{"The certificate expires on {date}.", "After that, other processes reject all new connections with this process."},
		Steps: renewSteps,
	},
	{
		Cause: CertificateExpired, Kind: Certificate, Severity: Critical, Alert: "FirebreakCertificateEnds", Title: "Certificate expired",
		Text:  []string{"The certificate expired on {date}, so other processes reject all new connections with this process.", "If that date is still to come, a host's clock is wrong."},
		Steps: renewSteps,
	},
	{
		Cause: RenewalOverdue, Kind: Renewal, Severity: Warning, Alert: "FirebreakRenewalOverdue", Title: "Certificate renewal overdue",
		Text: []string{
			"The certificate expires at {expires}, and its renewal is overdue.", "Last error: {error}.",
			"Once it expires, other processes reject all new connections with this process, and the host must join again with a token.",
		},
		Steps:       []Step{{Text: "Check that a global node is running, that the process can reach its gRPC port, and that their clocks agree. The process keeps trying."}},
		FollowsHere: []Kind{Clock, BadCertificate}, FollowsNear: []Kind{GlobalSilent},
	},
	{
		Cause: CertificateEarly, Kind: Certificate, Severity: Critical, Title: "Certificate not valid yet",
		Text:        []string{"The certificate in {file} is valid from {date}, but the host's clock shows an earlier time.", "Until that date, other processes may reject the certificate."},
		Steps:       []Step{{Text: "Correct the host's clock, or reissue the certificate."}},
		FollowsHere: []Kind{Clock},
	},
	{
		Cause: CertificateUnusable, Kind: BadCertificate, Severity: Warning, Title: "Certificate files unusable",
		Text:  []string{"The certificate files cannot be used: {error}.", "The process continues with the previous certificate, but cannot start with these files after a restart."},
		Steps: []Step{{Text: "Replace the files with a matching certificate, key and CA certificate."}},
	},
	{
		Cause: CertificateHost, Kind: BadCertificate, Severity: Warning, Title: "Certificate host name mismatch",
		Text:  []string{"The certificate in {file} is not valid for {host}, the address that clients connect to.", "Prometheus, curl and other clients that verify host names reject it."},
		Steps: []Step{{Text: "Reissue the certificate with --host {host}. To see how", Command: firebreak("tls", "issue", "--help")}},
	},
	{
		Cause: Crashes, Kind: Restarts, Severity: Warning, Alert: "FirebreakNodeRestarts", Title: "Process keeps crashing",
		Text:  []string{"The process crashed or was killed {count} times in ten minutes."},
		Steps: []Step{{Text: "Check the process's log: the cause is in the lines before each start."}},
	},
}

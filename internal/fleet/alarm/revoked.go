package alarm

import "slices"

// The causes at a process that the fleet has locked out.
const (
	CertificateRevoked Cause = "certificate-revoked" // it has learned of its revocation
	CertificateRefused Cause = "certificate-refused" // it sees only the refusal, as after a revocation while it was off
)

// rejoinSteps have the arguments of addRejoinArgs.
var rejoinSteps = []Step{
	{Text: "To keep it in the fleet, create a join token for {group}", Command: firebreak("token", "create", "--region", "{token_region?}", "--role", "{token_role?}")},
	{Text: "Then run the printed join command on the process's host, to replace {issued}."},
}

var revokedRows = []Row{{
	Cause: CertificateRevoked, Kind: Certificate, Severity: Critical, Title: "Certificate revoked",
	Text:  []string{"The fleet has revoked this process's certificate, so its peers and the global nodes refuse it, although they may be healthy."},
	Steps: slices.Concat(rejoinSteps, []Step{{Text: "If it should stay out of the fleet, stop the process."}}),
}}

var refusedRows = []Row{{
	Cause: CertificateRefused, Kind: Certificate, Severity: Critical, Title: "Certificate refused",
	Text:  []string{"A global node is running, but refuses this node's certificate.", "The certificate was probably revoked, and then the node's peers refuse it too."},
	Steps: slices.Concat([]Step{{Text: "Check the clocks. The global node's log says why it refuses the certificate."}}, rejoinSteps),
}}

// BlameRefusal takes the lines about one node whose certificate the global nodes refuse. Unless a line
// explains the refusal, it puts one first, and makes the silence of others its effect.
func BlameRefusal(lines []Alarm, node Process) []Alarm {
	explains := func(t Alarm) bool { return t.Kind == Certificate && t.Severity == Critical || t.Cause == ClockRejects }
	if slices.ContainsFunc(lines, explains) {
		return lines
	}
	root := alarmAt(node, CertificateRefused, nil)
	var others []Alarm
	for _, t := range lines {
		if !slices.Contains(timeoutKinds, t.Kind) {
			others = append(others, t)
			continue
		}
		for _, effect := range append([]Alarm{t}, t.Effects...) {
			effect.Follows = root.ID
			effect.Effects = nil
			effect.setSteps([]Step{}) // they would remove healthy peers
			root.Effects = append(root.Effects, effect)
		}
	}
	return append([]Alarm{root}, others...)
}

// knowsItIsRevoked reports whether a process says that it was revoked. Its peers then refuse it, so its
// reports about them prove nothing.
func (p Process) knowsItIsRevoked() bool {
	return slices.ContainsFunc(p.Report.Alarms, func(a Finding) bool { return a.Cause == CertificateRevoked })
}

// revokedInformant returns the ID of the alarm that the process behind a command's socket is revoked, or "".
func (f *finder) revokedInformant() string {
	if i := slices.IndexFunc(f.Processes, func(p Process) bool { return p.Socket && p.knowsItIsRevoked() }); i >= 0 {
		return f.Processes[i].id(string(CertificateRevoked))
	}
	return ""
}

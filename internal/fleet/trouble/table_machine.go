package trouble

// The kinds whose first row is in this file.
const (
	Apps      Kind = "apps-unroutable" // no machine of an app gets traffic
	List      Kind = "list-refused"    // a worker's list of machines was refused
	Ended     Kind = "machines-ended"  // many machines of a worker ended at once
	Contested Kind = "contested"       // several workers run one machine
	Machines  Kind = "machines"        // an operator has to decide about a machine
)

// The causes in the machines of a worker or an app.
const (
	UnconfirmedAfterLoss     Cause = "unconfirmed-after-loss"
	UnconfirmedAfterEviction Cause = "unconfirmed-after-eviction"
	HandoverWaits            Cause = "handover-waits"
	DestroyedButListed       Cause = "destroyed-but-listed"
	MachineContested         Cause = "machine-contested"
	MachineInRegions         Cause = "machine-in-regions"
	MoveUnfinished           Cause = "move-unfinished"
	OldCopyRuns              Cause = "old-copy-runs"
	DestroyedCopyRuns        Cause = "destroyed-copy-runs"
	MoreCopies               Cause = "more-copies"
	MoreInRegions            Cause = "more-in-regions"
	AppsUnroutable           Cause = "apps-unroutable"
	MoreUnroutable           Cause = "more-unroutable"
	ListShrinks              Cause = "list-shrinks"
	ListLacksAddresses       Cause = "list-lacks-addresses"
	ListInvalid              Cause = "list-invalid"
	MachinesEnded            Cause = "machines-ended"
)

// Steps that several rows share.
var (
	confirmSteps = []Step{
		{Text: "Have the worker's daemon send its full list of machines."},
		{Text: "Or, if all machines that the node lists for the worker still run, confirm them", Command: firebreak("machine", "confirm"), Host: "{region}/{worker}"},
	}
	withdrawCopy = Step{Text: "Stop the copy on {worker}, and withdraw it", Command: firebreak("machine", "withdraw", "{machine}"), Host: "{region}/{worker}", Destroys: true}
	evictSilent  = Step{Text: "Worker {silent} does not answer. If its host is gone for good", Command: firebreak("worker", "evict", "{region}/{silent}"), Destroys: true}
)

const listIsOld = "Until the node accepts a list, the region's view of this worker may be out of date."

var machineRows = []Row{
	{
		Cause: UnconfirmedAfterLoss, Kind: Machines, Severity: Warning, Alert: "FirebreakMachinesUnconfirmed", Title: "Unconfirmed machines",
		Text:        []string{"The node of worker {worker} lost data, and got {machines} back from its peers.", "Nobody has confirmed since then what runs on the worker."},
		Steps:       confirmSteps,
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: UnconfirmedAfterEviction, Kind: Machines, Severity: Warning, Alert: "FirebreakMachinesUnconfirmed", Title: "Unconfirmed machines",
		Text:        []string{"Worker {worker} was evicted while it was away, and has returned with {machines}.", "Nobody has confirmed since then what runs on the worker."},
		Steps:       confirmSteps,
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: HandoverWaits, Kind: Machines, Severity: Warning, Title: "Hand-over waits",
		Text:        []string{"The hand-over of {machines} waits, because the daemon of worker {worker} has not listed its machines since the node started."},
		Steps:       confirmSteps,
		Subject:     []string{"worker"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: DestroyedButListed, Kind: Machines, Severity: Warning, Title: "Destroyed machine runs",
		Text:    []string{`Machine "{machine}" was destroyed, and the daemon of worker {worker} lists it as running.`},
		Steps:   []Step{withdrawCopy},
		Subject: []string{"machine"},
	},
	{
		Cause: MachineContested, Kind: Contested, Severity: Warning, Alert: "FirebreakMachinesContested", Title: "Machine runs twice",
		Text: []string{`Machine "{machine}" runs on workers {workers}.`},
		Steps: []Step{
			{Text: "To keep the copy on {worker}, and end the others", Command: firebreak("machine", "takeover", "{machine}"), Host: "{region}/{worker}", Destroys: true},
			{Text: "To keep the copy on {other} instead", Command: firebreak("machine", "takeover", "{machine}"), Host: "{region}/{other}", Destroys: true},
			evictSilent,
		},
		Subject: []string{"region", "machine"},
	},
	{
		Cause: MachineInRegions, Kind: Contested, Severity: Warning, Alert: "FirebreakMachinesInSeveralRegions", Title: "Machine runs in several regions",
		Text: []string{`Machine "{machine}" runs in several regions, on {workers}.`},
		Steps: []Step{
			{Text: "Keep one copy. To give up the one on {worker}, stop it, and withdraw it", Command: firebreak("machine", "withdraw", "{machine}"), Host: "{worker}", Destroys: true},
			{Text: "To give up the one on {other} instead, stop it, and withdraw it", Command: firebreak("machine", "withdraw", "{machine}"), Host: "{other}", Destroys: true},
		},
		Subject: []string{"machine"},
	},
	{
		Cause: MoveUnfinished, Kind: Contested, Severity: Warning, Title: "Move not finished",
		Text: []string{`Machine "{machine}" began to move from worker {worker} to {to} over 10 minutes ago, and its old copy still runs.`},
		Steps: []Step{
			{Text: "See whether the new copy runs", Command: firebreak("machine", "get", "{machine}")},
			{Text: "If it does, stop the old copy, and withdraw it", Command: firebreak("machine", "withdraw", "{machine}"), Host: "{region}/{worker}", Destroys: true},
			{Text: "To cancel the move instead", Command: firebreak("machine", "takeover", "{machine}"), Host: "{region}/{worker}", Destroys: true},
		},
		Subject: []string{"region", "machine", "worker"},
	},
	{
		Cause: OldCopyRuns, Kind: Contested, Severity: Warning, Title: "Old copy still runs",
		Text:    []string{`Worker {by} took machine "{machine}" over more than 10 minutes ago, and the old copy on worker {worker} still runs.`},
		Steps:   []Step{withdrawCopy, evictSilent},
		Subject: []string{"region", "machine", "worker"},
	},
	{
		Cause: DestroyedCopyRuns, Kind: Contested, Severity: Warning, Title: "Destroyed machine runs",
		Text:    []string{`Machine "{machine}" was destroyed on worker {by} over 10 minutes ago, and its copy on worker {worker} still runs.`},
		Steps:   []Step{withdrawCopy, evictSilent},
		Subject: []string{"region", "machine", "worker"},
	},
	{
		Cause: MoreCopies, Kind: Contested, Severity: Warning, Alert: "FirebreakMachinesContested", Title: "More machines run twice",
		Text:    []string{"Further machines of region {region} run twice: {count} more than are listed here."},
		Steps:   []Step{{Text: "To see all, each marked as contested or taken over", Command: firebreak("machine", "list"), Host: "{place}"}},
		Subject: []string{"region"},
	},
	{
		Cause: MoreInRegions, Kind: Contested, Severity: Warning, Alert: "FirebreakMachinesInSeveralRegions", Title: "More machines run in several regions",
		Text:  []string{"Further machines run in several regions: {count} more than are listed here."},
		Steps: []Step{{Text: "Resolve the listed ones, and the next ones appear."}},
	},
	{
		Cause: AppsUnroutable, Kind: Apps, Severity: Critical, Title: "App gets no traffic",
		Text:        []string{"No machine of {apps} is ready for traffic in region {region}: {reason}."},
		Steps:       []Step{{Text: "To see each machine", Command: firebreak("explain", "{app}")}},
		Subject:     []string{"region", "reason"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: MoreUnroutable, Kind: Apps, Severity: Critical, Title: "More apps get no traffic",
		Text:        []string{"Further apps of region {region} get no traffic, for {count} more reasons than are listed here."},
		Steps:       []Step{{Text: "Resolve the listed ones, and the next ones appear."}},
		Subject:     []string{"region"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: ListShrinks, Kind: List, Severity: Warning, Title: "List of machines refused",
		Text: []string{"The node refused the last full list of worker {worker}, because it would end {count} of its {total} machines.", listIsOld},
		Steps: []Step{
			{Text: "If the machines are really gone, send the list again. The error that its sender got says how to allow that."},
			{Text: "If they still run, correct the sender, and confirm them", Command: firebreak("machine", "confirm"), Host: "{region}/{worker}"},
		},
	},
	{
		Cause: ListLacksAddresses, Kind: List, Severity: Warning, Title: "List of machines refused",
		Text: []string{"The node refused the last full list of worker {worker}, because it has no address for {machines}, which would then get no traffic.", listIsOld},
		Steps: []Step{
			{Text: "Send the list again with the addresses."},
			confirmSteps[1],
		},
	},
	{
		Cause: ListInvalid, Kind: List, Severity: Warning, Title: "List of machines refused",
		Text:  []string{"The node refused the last full list of worker {worker}: {detail}.", listIsOld},
		Steps: []Step{{Text: "Correct the list, and send it again."}},
	},
	{
		Cause: MachinesEnded, Kind: Ended, Severity: Critical, Alert: "FirebreakMachinesEnded", Title: "Many machines ended at once",
		Text: []string{"On {date}, {call} ended {count} of the {total} machines of worker {worker}."},
		Steps: []Step{
			{Text: "If they still run, have the worker's daemon list them again."},
			{Text: "Or publish them again, as {file} lists them", Command: firebreak("machine", "publish", "-f", "{file}"), Host: "{region}/{worker}"},
			{Text: "If they are meant to be gone, confirm that", Command: firebreak("machine", "confirm"), Host: "{region}/{worker}"},
		},
	},
}

package alarm

// The kinds whose first row is in this file.
const (
	Apps      Kind = "apps-unroutable" // no machine of an app is ready for traffic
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
		{Text: "Have the worker daemon send its full list of machines."},
		{Text: "Or, if all machines that the node lists for the worker are still running, confirm them", Command: firebreak("machine", "confirm"), Host: "{region}/{worker}"},
	}
	withdrawCopy = Step{Text: "Stop the machine on worker {worker}, and withdraw it there", Command: firebreak("machine", "withdraw", "{machine}"), Host: "{region}/{worker}", Destroys: true}
	evictSilent  = Step{Text: "Worker {silent} does not answer. If its host is permanently gone", Command: firebreak("leave", "{region}/{silent}", "--no-revoke"), Destroys: true}
)

const listIsOld = "Until the node accepts a full machine list, the region's view of this worker may be out of date."

var machineRows = []Row{
	{
		Cause: UnconfirmedAfterLoss, Kind: Machines, Severity: Warning, Alert: "FirebreakMachinesUnconfirmed", Title: "Unconfirmed machines",
		Text:        []string{"The node of worker {worker} lost data, and recovered {machines} from its peers.", "Since then, no daemon or operator has confirmed which machines are really running there."},
		Steps:       confirmSteps,
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: UnconfirmedAfterEviction, Kind: Machines, Severity: Warning, Alert: "FirebreakMachinesUnconfirmed", Title: "Unconfirmed machines",
		Text:        []string{"Worker {worker} was evicted (removed from its region) while it was offline, and has returned with {machines}.", "Since then, no daemon or operator has confirmed which machines are really running there."},
		Steps:       confirmSteps,
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: HandoverWaits, Kind: Machines, Severity: Warning, Title: "Hand-over blocked",
		Text:        []string{"The hand-over of {machines} between workers is blocked, because the daemon of worker {worker} has not sent its list of machines since the node started."},
		Steps:       confirmSteps,
		Subject:     []string{"worker"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: DestroyedButListed, Kind: Machines, Severity: Warning, Title: "Destroyed machine still running",
		Text:    []string{`Machine "{machine}" was destroyed, but the daemon of worker {worker} still lists it as running.`},
		Steps:   []Step{withdrawCopy},
		Subject: []string{"machine"},
	},
	{
		Cause: MachineContested, Kind: Contested, Severity: Warning, Alert: "FirebreakMachinesContested", Title: "Machine runs twice",
		Text: []string{`Machine "{machine}" is running on several workers at once: {workers}.`},
		Steps: []Step{
			{Text: "To keep the machine on {worker}, and have its other copies stopped", Command: firebreak("machine", "takeover", "{machine}"), Host: "{region}/{worker}", Destroys: true},
			{Text: "To keep the machine on {other} instead", Command: firebreak("machine", "takeover", "{machine}"), Host: "{region}/{other}", Destroys: true},
			evictSilent,
		},
		Subject: []string{"region", "machine"},
	},
	{
		Cause: MachineInRegions, Kind: Contested, Severity: Warning, Alert: "FirebreakMachinesInSeveralRegions", Title: "Machine runs in several regions",
		Text: []string{`Machine "{machine}" is running in several regions at once, on {workers}.`},
		Steps: []Step{ // {worker} has the lowest epoch
			{Text: "Keep the machine in one region only: after a takeover, keep the newer copy. To remove it from {worker}, stop it there and withdraw it", Command: firebreak("machine", "withdraw", "{machine}"), Host: "{worker}", Destroys: true},
			{Text: "To remove the machine from {other} instead, stop it there and withdraw it", Command: firebreak("machine", "withdraw", "{machine}"), Host: "{other}", Destroys: true},
		},
		Subject: []string{"machine"},
	},
	{
		Cause: MoveUnfinished, Kind: Contested, Severity: Warning, Title: "Machine move not finished",
		Text: []string{`Machine "{machine}" began to move from worker {worker} to {to} over 10 minutes ago, but its old copy is still running.`},
		Steps: []Step{
			{Text: "Check whether the machine is running on its new worker", Command: firebreak("machine", "get", "{machine}")},
			{Text: "If the machine is running on {to}, stop its old copy on {worker} and withdraw that copy", Command: firebreak("machine", "withdraw", "{machine}"), Host: "{region}/{worker}", Destroys: true},
			{Text: "To cancel the move instead", Command: firebreak("machine", "takeover", "{machine}"), Host: "{region}/{worker}", Destroys: true},
		},
		Subject: []string{"region", "machine", "worker"},
	},
	{
		Cause: OldCopyRuns, Kind: Contested, Severity: Warning, Title: "Old copy still running",
		Text:    []string{`Worker {by} took over machine "{machine}" more than 10 minutes ago, but the old copy on worker {worker} is still running.`},
		Steps:   []Step{withdrawCopy, evictSilent},
		Subject: []string{"region", "machine", "worker"},
	},
	{
		Cause: DestroyedCopyRuns, Kind: Contested, Severity: Warning, Title: "Destroyed machine still running",
		Text:    []string{`Machine "{machine}" was destroyed on worker {by} over 10 minutes ago, but its copy on worker {worker} is still running.`},
		Steps:   []Step{withdrawCopy, evictSilent},
		Subject: []string{"region", "machine", "worker"},
	},
	{
		Cause: MoreCopies, Kind: Contested, Severity: Warning, Alert: "FirebreakMachinesContested", Title: "More machines run twice",
		Text:    []string{"More machines in region {region} are each running on several workers ({count} more). They are not listed here."},
		Steps:   []Step{{Text: "To see all such machines, each marked as contested or taken over", Command: firebreak("machine", "list"), Host: "{place}"}},
		Subject: []string{"region"},
	},
	{
		Cause: MoreInRegions, Kind: Contested, Severity: Warning, Alert: "FirebreakMachinesInSeveralRegions", Title: "More machines run in several regions",
		Text:  []string{"More machines are each running in several regions ({count} more). They are not listed here."},
		Steps: []Step{{Text: "Fix the listed alarms first; the remaining ones then appear."}},
	},
	{
		Cause: AppsUnroutable, Kind: Apps, Severity: Critical, Title: "App not ready", About: appsInRegion,
		Text:        []string{"No machine of {apps} is ready for traffic in region {region}: {reason}."},
		Steps:       []Step{{Text: "To see each machine", Command: firebreak("explain", "{app}")}},
		Subject:     []string{"region", "reason"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: MoreUnroutable, Kind: Apps, Severity: Critical, Title: "More apps not ready",
		Text:        []string{"More apps in region {region} have no machine that is ready for traffic, for other reasons ({count} more). They are not listed here."},
		Steps:       []Step{{Text: "Fix the listed alarms first; the remaining ones then appear."}},
		Subject:     []string{"region"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: ListShrinks, Kind: List, Severity: Warning, Title: "Machine list rejected",
		Text: []string{"The node rejected the last full machine list from worker {worker}, because it would remove {count} of the worker's {total} machines.", listIsOld},
		Steps: []Step{
			{Text: "If the machines are really gone, send the list again. The error returned to the sender says how to allow the removal."},
			{Text: "If the machines are still running, fix the program that sent the list, and confirm the machines", Command: firebreak("machine", "confirm"), Host: "{region}/{worker}"},
		},
	},
	{
		Cause: ListLacksAddresses, Kind: List, Severity: Warning, Title: "Machine list rejected",
		Text: []string{"The node rejected the last full machine list from worker {worker}, because the list has no address for {machines}, which would then get no traffic.", listIsOld},
		Steps: []Step{
			{Text: "Send the machine list again with the addresses."},
			confirmSteps[1],
		},
	},
	{
		Cause: ListInvalid, Kind: List, Severity: Warning, Title: "Machine list rejected",
		Text:  []string{"The node rejected the last full machine list from worker {worker}: {detail}.", listIsOld},
		Steps: []Step{{Text: "Correct the list, and send it again."}},
	},
	{
		Cause: MachinesEnded, Kind: Ended, Severity: Critical, Alert: "FirebreakMachinesEnded", Title: "Many machines removed at once",
		Text: []string{"On {date}, {call} removed {count} of the {total} machines of worker {worker}.", "The removed machines get no traffic."},
		Steps: []Step{
			{Text: "If the machines are still running, have the worker daemon publish them again."},
			{Text: "Or publish the machines again from the saved list in {file}", Command: firebreak("machine", "publish", "-f", "{file}"), Host: "{region}/{worker}"},
			{Text: "If the removal was intended, confirm it", Command: firebreak("machine", "confirm"), Host: "{region}/{worker}"},
		},
	},
}

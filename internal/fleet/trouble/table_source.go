package trouble

// The kinds whose first row is in this file.
const (
	Source   Kind = "source-fails"      // a worker's daemon cannot ask one of its sources
	LeftOut  Kind = "machine-left-out"  // a source lists a machine that cannot be published
	Missing  Kind = "machines-missing"  // a source came back without its machines
	Unsteady Kind = "machines-unsteady" // machines keep changing
	NoDaemon Kind = "daemon-gone"       // the daemon that published a worker's machines does not run
)

// The causes in the daemon of a worker, and in its sources.
const (
	SourceUnasked    Cause = "source-fails"
	MachineLeftOut   Cause = "machine-left-out"
	MoreLeftOut      Cause = "more-left-out"
	MachinesMissing  Cause = "machines-missing"
	MachinesUnsteady Cause = "machines-unsteady"
	DaemonGone       Cause = "daemon-gone"
)

var sourceRows = []Row{
	{
		Cause: SourceUnasked, Kind: Source, Severity: Warning, Title: "Source cannot be asked",
		Text: []string{
			"Worker {worker} cannot ask its source {source}: {detail}.",
			"Its machines stay as they are, and new ones get no traffic.",
		},
		Steps:   []Step{{Text: "Fix that. The worker tries again by itself."}},
		Subject: []string{"source"},
	},
	{
		Cause: MachineLeftOut, Kind: LeftOut, Severity: Warning, Title: "Machine is left out",
		Text:    []string{"Worker {worker} cannot publish {machines} as its source {source} lists it: {detail}."},
		Steps:   []Step{{Text: "Correct it there. The other machines are not affected."}},
		Subject: []string{"source", "machines"},
	},
	{
		Cause: MoreLeftOut, Kind: LeftOut, Severity: Warning, Title: "More machines are left out",
		Text:  []string{"Worker {worker} leaves out further machines: {count} more than are listed here."},
		Steps: []Step{{Text: "The log of its daemon names each one."}},
	},
	{
		Cause: MachinesMissing, Kind: Missing, Severity: Warning, Title: "Source lost its machines",
		Text: []string{
			"The source {source} of worker {worker} no longer lists {machines}, since it or the worker's daemon restarted.",
			"They stay in case it has forgotten them. Each one ends once its port has been closed for 5 minutes.",
		},
		Steps: []Step{
			{Text: "If they should run, start or register them again."},
			{
				Text: "If they are meant to be gone", Command: firebreak("machine", "withdraw", "--missing"),
				Host: "{region}/{worker}", Destroys: true,
			},
		},
		Subject: []string{"source"},
	},
	{
		Cause: MachinesUnsteady, Kind: Unsteady, Severity: Notice, Title: "Machines keep changing",
		Text: []string{
			"Worker {worker} delays the changes of {machines}, which its source {source} reports too often.",
			"Such a machine loses traffic at once, and gets it back up to 30 seconds late.",
		},
		Steps:   []Step{{Text: "Look for a crash loop, or for a check that passes and fails in turns."}},
		Subject: []string{"source"},
	},
	{
		Cause: DaemonGone, Kind: NoDaemon, Severity: Warning, Title: "Daemon does not run",
		Text: []string{
			"The daemon of worker {worker} does not run, so nothing checks or updates the machines of its sources ({count}).",
		},
		Steps: []Step{
			{Text: "Start it on that host. The unit of the role worker is firebreak-worker."},
			{
				Text:    "If the worker needs it no more, withdraw those machines. To see them",
				Command: firebreak("machine", "list"), Host: "{region}/{worker}",
			},
		},
	},
}

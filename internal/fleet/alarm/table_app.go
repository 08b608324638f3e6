package alarm

// The causes that `firebreak explain` finds in the answer about one app. No process raises them.
const (
	AppWithdrawalHeld Cause = "app-withdrawal-held"
	AppNotCovered     Cause = "app-not-covered"
	AppRowsWithheld   Cause = "app-rows-withheld"
	AppChangesWait    Cause = "app-changes-wait"
	MachineDenied     Cause = "machine-denied"
	MachineIdle       Cause = "machine-idle"
	MachineLastResort Cause = "machine-last-resort"
	AppHasNoPort      Cause = "app-has-no-port"
	AppLacksService   Cause = "app-lacks-service"
)

var listHolds = []Step{{Text: "To see the changes that are held back", Command: firebreak("canary", "list")}}

var appRows = []Row{
	{
		Cause: AppWithdrawalHeld, Kind: Reports, Severity: Warning, Alert: "FirebreakWithdrawalsHeld", Title: "Withdrawal held",
		Text:  []string{"Region {region} withdrew this app and most of its other apps from the global directory. This may be a mistake.", "The guard against mass removals (the brake) is holding these withdrawals back, so the apps stay listed."},
		Steps: []Step{{Text: "If the apps are really gone", Command: firebreak("region", "release", "{region}"), Destroys: true}},
	},
	{
		Cause: AppNotCovered, Kind: Other, Severity: Warning, Title: "Incomplete answer",
		Text:  []string{"The answer about region {region} may be missing machines or be out of date: {detail}."},
		Steps: []Step{{Text: "To see the state of the region's nodes", Command: firebreak("status")}},
	},
	{
		Cause: AppRowsWithheld, Kind: Withheld, Severity: Warning, Alert: "FirebreakRecordsWithheld", Title: "Records withheld",
		Text:  []string{"The region is withholding records ({count}): it received them but cannot apply them, so queries do not show them."},
		Steps: []Step{{Text: "To see which records are withheld, and why", Command: firebreak("withheld", "list")}},
	},
	{
		Cause: AppChangesWait, Kind: Held, Severity: Critical, Alert: "FirebreakChangesHeld", Title: "Changes held",
		Text:  []string{"Changes to {subject} are held back, because {proxies} received {rows} and then did not pass the canary check (a proxy must stay healthy with a change before other regions get it)."},
		Steps: listHolds,
	},
	{
		Cause: MachineDenied, Kind: Held, Severity: Notice, Title: "Machine denied",
		Text:  []string{"The router does not send the latest change to {row} to the proxies of other regions, because an operator denied it."},
		Steps: listHolds,
	},
	{
		Cause: MachineIdle, Kind: Machines, Severity: Warning, Title: "Machine gets no traffic",
		Text:  []string{"Machine {machines}: {reason}."},
		Steps: []Step{{Text: "To see the machine's state", Command: firebreak("machine", "get", "{machine}")}},
	},
	{
		Cause: MachineLastResort, Kind: Machines, Severity: Warning, Title: "Machine is a last resort",
		Text:  []string{"Machine {machines}: {reason}."},
		Steps: []Step{{Text: "Fix the machine or its health check."}},
	},
	{
		Cause: AppHasNoPort, Kind: Machines, Severity: Warning, Title: "No machine has a port",
		Text:  []string{"No machine of the app has a port, so clients can find the machines only through DNS A and AAAA records.", "Proxies that need the service 'http' respond with 503."},
		Steps: []Step{{Text: "Publish the machines with that service."}},
	},
	{
		Cause: AppLacksService, Kind: Machines, Severity: Warning, Title: "No machine has the service",
		Text: []string{"No ready machine has the service {service}, so proxies that need it respond with 503."},
		Steps: []Step{
			{Text: "Publish the machines with that service."},
			{Text: "The machines have the service {other}. If you meant that service", Command: firebreak("explain", "{app}", "--service", "{other}")},
		},
	},
}

package trouble

// The causes that `firebreak explain` finds in the answer about one app. No process raises them.
const (
	AppWithdrawalHeld Cause = "app-withdrawal-held"
	AppNotCovered     Cause = "app-not-covered"
	AppRowsWithheld   Cause = "app-rows-withheld"
	AppChangesWait    Cause = "app-changes-wait"
	MachineDenied     Cause = "machine-denied"
	MachineIdle       Cause = "machine-idle"
	AppHasNoPort      Cause = "app-has-no-port"
	AppLacksService   Cause = "app-lacks-service"
)

var listHolds = []Step{{Text: "To see the holds", Command: firebreak("canary", "list")}}

var appRows = []Row{
	{
		Cause: AppWithdrawalHeld, Kind: Reports, Severity: Warning, Alert: "FirebreakWithdrawalsHeld", Title: "Withdrawal held",
		Text:  []string{"Region {region} withdrew the app together with most others, which may be a mistake.", "The brake of the global nodes holds these withdrawals."},
		Steps: []Step{{Text: "If the apps are really gone", Command: firebreak("region", "release", "{region}"), Destroys: true}},
	},
	{
		Cause: AppNotCovered, Kind: Other, Severity: Warning, Title: "Answer not complete",
		Text:  []string{"The answer about region {region} may lack machines, or be out of date: {detail}."},
		Steps: []Step{{Text: "To see the state of the region's nodes", Command: firebreak("status")}},
	},
	{
		Cause: AppRowsWithheld, Kind: Withheld, Severity: Warning, Alert: "FirebreakRecordsWithheld", Title: "Records withheld",
		Text:  []string{"The region does not show all records that it has received: it withholds {count}."},
		Steps: []Step{{Text: "To see which, and why", Command: firebreak("withheld", "list")}},
	},
	{
		Cause: AppChangesWait, Kind: Held, Severity: Critical, Alert: "FirebreakChangesHeld", Title: "Changes held",
		Text:  []string{"Changes of {subject} wait, because {proxies} got {rows} and did not pass a check afterwards."},
		Steps: listHolds,
	},
	{
		Cause: MachineDenied, Kind: Held, Severity: Notice, Title: "Machine denied",
		Text:  []string{"The router's proxies do not get the newest row of {row}, because an operator denied it."},
		Steps: listHolds,
	},
	{
		Cause: MachineIdle, Kind: Machines, Severity: Warning, Title: "Started, and gets no traffic",
		Text:  []string{"Machine {machines}: {reason}."},
		Steps: []Step{{Text: "To see what comes next", Command: firebreak("machine", "get", "{machine}")}},
	},
	{
		Cause: AppHasNoPort, Kind: Machines, Severity: Warning, Title: "No machine has a port",
		Text:  []string{"No machine has a port, so only A and AAAA records lead to them.", "Proxies that need the service http answer 503."},
		Steps: []Step{{Text: "Publish the machines with that service."}},
	},
	{
		Cause: AppLacksService, Kind: Machines, Severity: Warning, Title: "No machine has the service",
		Text: []string{"No machine that is ready has the service {service}, so proxies that need it answer 503."},
		Steps: []Step{
			{Text: "Publish the machines with that service."},
			{Text: "Or ask about {other}, which they have", Command: firebreak("explain", "{app}", "--service", "{other}")},
		},
	},
}

package alarm

// Rebuild is the kind of alarm after all global nodes have lost their data.
const Rebuild Kind = "rebuild"

// The causes after that loss.
const (
	IssuingKeyLost      Cause = "issuing-key-lost"
	RebuildUnfinished   Cause = "rebuild-unfinished"
	GenerationsConflict Cause = "generations-conflict"
)

var rebuildRows = []Row{
	{
		Cause: IssuingKeyLost, Kind: Rebuild, Severity: Critical, Title: "Issuing key lost",
		Text: []string{"The global node has lost the key that signs certificates, so no host can join or renew its certificate."},
		Steps: []Step{
			{Text: "If another global node still has its disk, start it."},
			{Text: "Otherwise create a new key, with your saved CA in place of DIR", Command: firebreak("authority", "use", "DIR")},
		},
	},
	{
		Cause: RebuildUnfinished, Kind: Rebuild, Severity: Warning, Title: "Global nodes rebuilt",
		Text: []string{
			"The global nodes have started again without their data, and cannot tell what is still missing.",
			"Regions that have reported since: {regions}.",
		},
		Steps: []Step{
			{Text: "Add no new node to a missing region. If regions, routers or edges are missing, run this on each of their hosts", Command: firebreak("join", "--global", "{address}")},
			{Text: "Repeat each 'drain' or 'leave' of a region, 'region set', 'route accept' and 'route remove' that should still apply, and replace your join tokens."},
			{Text: "Surviving hosts return their revocations while this alarm lasts, so wait until they are back."},
			{Text: "When nothing is missing, or if this fleet is new", Command: firebreak("global", "finish-rebuild")},
		},
	},
	{
		Cause: GenerationsConflict, Kind: Reseed, Severity: Critical, Title: "Region has two generations",
		Text: []string{
			"Region {region} is listed with generation {listed}, but generation {generation} runs on {nodes}.",
			"The two share no data, and routers see only the listed one.",
		},
		Steps: []Step{
			{Text: "To preview how all nodes would continue with the data of {nodes}", Command: firebreak("region", "reseed", "{region}", "--undo={generation}")},
			{Text: "Or, with the data of {accepted}", Command: firebreak("region", "reseed", "{region}", "--undo={listed}")},
		},
		Subject: []string{"region", "generation"},
	},
}

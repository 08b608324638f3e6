package threats

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../../../.."

// claim is a sentence of the threat model, from its "cannot" to its end.
type claim struct {
	text      string
	test      string   // a key of scenarios
	elsewhere []string // tests of other packages
}

// claims are tested in this order.
var claims = []claim{
	{text: "cannot join another region, write its data, or falsify its list of apps", test: "aNodeStaysInItsRegion"},
	{
		text: "cannot hide its machines, with one exception: at edges with another home or none, " +
			"a row with the same app, address and port can replace their endpoint",
		test: "aNodeHidesNoForeignMachine", elsewhere: []string{"TestForeignRowWithTheSameAddressReplacesAnEndpoint"},
	},
	{text: "cannot attract traffic that an edge's healthy home serves, or take a host name of that home", test: "aNodeTakesNothingOfAHome"},
	{
		text: "cannot write through another node's API, or inject directives into a proxy's configuration",
		test: "aNodeWritesOnlyItsOwnValidRows", elsewhere: []string{"TestTextOfTheFleetStaysOneWordHoweverItIsPrinted"},
	},
	{text: "cannot stop its peers by flooding them with messages", test: "aFloodStopsNoPeer", elsewhere: []string{"TestOneNodeLeavesRoomForOthers"}},
	{text: "cannot add a DNS name to its certificate", test: "namesNeedAGrant"},
	{text: "cannot call any process that has the revocation", test: "everyProcessRefusesARevokedOperator"},
	{text: "cannot forge a revocation without an operator's key, but even a revoked or expired one will do", test: "aGlobalNodeForgesNoRevocation"},
	{text: "cannot change which CAs the fleet trusts, or act as an operator", test: "aGlobalNodeAddsNoCAOrOperator"},

	{
		text:      "cannot open another role's `/etc/firebreak/tls/ROLE`, the issuing key, the CA or the operator's key",
		elsewhere: []string{"TestRoleCannotOpenTheKeysOfAnother", "TestSystemdHidesEachRolesKeysAndChecksGetNoCapability"},
	},
	{
		text:      "cannot read the node's private keys",
		elsewhere: []string{"TestServiceFilesGuideWorksAsPastedAndTheUnitHoldsItsPromises", "TestDaemonWithItsOwnUserCannotReadTheKeysOnASharedVolume"},
	},
	{text: "cannot answer for an edge with another name", elsewhere: []string{"TestEdgesAtAllNodesAnswerUnderTheirOwnNames"}},
	{text: "cannot inherit a capability", elsewhere: []string{"TestCommandInheritsNoCapability"}},
	{text: "cannot read a check's credentials, query or output", elsewhere: []string{"TestSecretsOfChecksStayOnTheirHost"}},
	{text: "cannot read or relay it", elsewhere: []string{"TestImpostorCannotReadOrRelayThePassword"}},
	{
		text:      "cannot outlive its certificate",
		elsewhere: []string{"TestSessionCannotOutliveItsCertificate", "TestOnlyAnOperatorsStreamEndsWithItsCertificate"},
	},
}

func TestEveryCannotOfThePageHasATest(t *testing.T) {
	page := strings.Join(strings.Fields(read(root+"/docs/threat-model.md")), " ") + " "
	var sentences []string
	for _, match := range regexp.MustCompile(`(?i)\b((?:cannot|can't|can not|can never)\b.*?)\.\** `).FindAllStringSubmatch(page, -1) {
		sentences = append(sentences, match[1])
		if !slices.ContainsFunc(claims, func(c claim) bool { return c.text == match[1] }) {
			t.Errorf("no test names %q: add it to claims", match[1])
		}
	}
	tests := testNames(t)
	for _, c := range claims {
		if !slices.Contains(sentences, c.text) || c.test == "" && len(c.elsewhere) == 0 {
			t.Errorf("%q is not on the page, or has no test", c.text)
		}
		for _, name := range c.elsewhere {
			if !tests[name] {
				t.Errorf("%q names %s, which does not exist", c.text, name)
			}
		}
	}
}

// testNames returns the names of the module's tests.
func testNames(t *testing.T) map[string]bool {
	names := map[string]bool{}
	declaration := regexp.MustCompile(`\nfunc (Test\w+)`)
	for _, dir := range []string{"cmd", "deploy", "global", "internal", "region", "router"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, _ os.DirEntry, err error) error {
			if strings.HasSuffix(path, "_test.go") {
				for _, match := range declaration.FindAllStringSubmatch(read(path), -1) {
					names[match[1]] = true
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return names
}

// read returns "" for a missing file.
func read(path string) string {
	data, _ := os.ReadFile(path)
	return string(data)
}

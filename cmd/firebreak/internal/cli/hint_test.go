package cli_test

import (
	"errors"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/manual"
)

var pageName = regexp.MustCompile(`\bdocs/([\w/-]+\.(?:md|json))`)

func TestHelpThatNamesAPageSaysWhereTheManualIs(t *testing.T) {
	root := tree()
	check := func(c *cobra.Command) {
		var out strings.Builder
		c.SetOut(&out)
		c.HelpFunc()(c, nil)
		want := c == root || pageName.MatchString(out.String())
		if strings.Contains(out.String(), manual.Location) != want {
			t.Errorf("%s: want the manual's location: %v", c.CommandPath(), want)
		}
	}
	check(root)
	commands(root, check)
}

func TestAnErrorGetsTheHintThatItNeeds(t *testing.T) {
	const hosts = "If the name pi.local is right but not in DNS, add it to /etc/hosts."
	for err, want := range map[error]string{
		errors.New("see " + identity.AuthorityRunbook):                                      manual.Location,
		&net.DNSError{Name: "pi.local", Err: "no such host"}:                                hosts,
		&net.DNSError{Name: "pi.local", Server: "127.0.0.53:53", Err: "server misbehaving"}: hosts,
		errors.New("lookup web: no region answered"):                                        "",
	} {
		var out strings.Builder
		fail := &cobra.Command{Use: "fail", RunE: func(*cobra.Command, []string) error { return err }}
		cli.Main(t.Context(), cli.Config{Args: []string{"fail"}, Out: &out, Err: &out, Extra: []*cobra.Command{fail}})
		if _, hint, _ := strings.Cut(out.String(), "\n"); strings.TrimSpace(hint) != want {
			t.Errorf("got %q, want the hint %q", &out, want)
		}
	}
}

// promised returns, by page, what the program's texts send their readers there for.
func promised() map[string][]string {
	code := func(words string) []string {
		return strings.Fields("`" + strings.ReplaceAll(words, " ", "` `") + "`")
	}
	var alarms []string
	for _, r := range alarm.Table() {
		alarms = append(alarms, code(string(r.Kind)+" "+string(r.Cause))...)
	}
	return map[string][]string{
		"guides/checkpoints.md":         {"[checkpoint]", "s3://", "restore"},
		"guides/from-corrosion.md":      {"follow corrosion"},
		"guides/own-authority.md":       {"--role global", "--role router"},
		"guides/replace-authority.md":   {"authority add", "tls issue"},
		"guides/route.md":               {"--certificate-only"},
		"guides/schema.md":              {"rename", "drop", "--regions"},
		"guides/two-providers.md":       {"--address wg0", "clear-text"},
		"guides/upgrade.md":             {"restart"},
		"guides/without-package.md":     {"--example caddy-routes"},
		"reference/alarms.md":           alarms,
		"reference/canary.md":           {"deny", "release"},
		"reference/cli.md":              {`{"blob":`, `{"text":`, `{"real":`},
		"reference/coverage.md":         code("live pruned stale pruned_stale timeout unreachable refused fenced held"),
		"reference/openapi-router.json": {`/fleet"`, `"regions":`, `"nodes":`, `"edges":`, `"runway":`},
		"reference/replication.md":      code("schema constraint clock panic crash owner"),
		"reference/tables.md":           code("state addresses resources metadata passing weight tags routes home_only last_resort moved_to"),
		"runbooks/authority-lost.md":    {"init --new-authority", "tls init"},
		"runbooks/bad-data.md":          {"_fb_changes", "firebreak restore"},
		"runbooks/global-gone.md":       {"--authority"},
		"runbooks/stolen-key.md":        {"revoke operator/", "firebreak events"},
		"runbooks/region-gone.md":       {"region restore", "--node"},
	}
}

func TestEveryPageThatTheProgramNamesHasWhatItPromises(t *testing.T) {
	promises := promised()
	for _, x := range texts(t, "../../../..") {
		if !strings.Contains(x.where, ".go:") || strings.Contains(x.where, "/lab/") {
			continue
		}
		for _, m := range pageName.FindAllStringSubmatch(x.text, -1) {
			if promises[m[1]] == nil {
				t.Errorf("%s names %s: add what readers must find there to func promised", x.where, m[0])
			}
		}
	}
	for name, words := range promises {
		page, err := os.ReadFile("../../../../docs/" + name)
		if err != nil {
			t.Fatal(err)
		}
		text := strings.ToLower(strings.Join(strings.Fields(string(page)), " "))
		for _, word := range words {
			if !strings.Contains(text, word) {
				t.Errorf("docs/%s lacks %s", name, word)
			}
		}
	}
}

package cli

import (
	"cmp"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
)

// maxRequestRows keeps status short.
const maxRequestRows = 5

// printAppRequests prints the first apps, which have the most errors or else the most requests.
func printAppRequests(p *printer, apps []requestcount.App, verbose bool) error {
	var rows [][]string
	for _, a := range apps {
		rows = append(rows, requestRow(cmp.Or(a.App, "(others)"), a.Origin, a.Counts))
	}
	if verbose || len(rows) <= maxRequestRows {
		return printRequestRows(p, "APP", rows)
	}
	err := printRequestRows(p, "APP", rows[:maxRequestRows])
	fmt.Fprintf(p.out, "and %d more, which -v lists\n", len(rows)-maxRequestRows)
	return err
}

// printReleaseRequests prints the releases of one app.
func printReleaseRequests(p *printer, regions []requestcount.App) error {
	var rows [][]string
	for _, a := range regions {
		for _, r := range a.Releases {
			rows = append(rows, requestRow(cmp.Or(r.Name, "(unknown)"), a.Origin, r.Counts))
		}
	}
	return printRequestRows(p, "RELEASE", rows)
}

func printRequestRows(p *printer, subject string, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(p.out)
	return p.table([]string{subject, "REGION", "REQUESTS/S", "ERRORS IN THE LAST MINUTE"}, rows)
}

func requestRow(subject string, origin requestcount.Origin, c requestcount.Counts) []string {
	region := origin.Region
	if origin.Foreign {
		region += ", from outside"
	}
	errors := fmt.Sprintf("%d of %d", c.Errors, c.Requests)
	if c.Errors > 0 {
		errors += fmt.Sprintf(" (%.1f %%)", 100*c.ErrorShare())
	}
	return []string{subject, region, fmt.Sprintf("%.2f", requestcount.PerSecond(c.Requests)), errors}
}

const requestsJSON = `
Request counts, one object for each app and region, those with the most errors first:
app | empty for the sum of a region's apps beyond the first 100
region | of the machines
foreign | true if edges with another home, or with none, have counted them; else absent
requests, errors | in the last minute
releases | the same for each release:
  release | empty if it is unknown, and for the sum of those beyond the first 4
  requests, errors |
`

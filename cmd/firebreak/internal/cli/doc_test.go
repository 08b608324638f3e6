package cli

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/checkpointcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/ops/access/authority"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/access/useraccess"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
	"github.com/firebreak-dev/firebreak/internal/ops/data/fileimport"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/ops/data/regionrestore"
	"github.com/firebreak-dev/firebreak/internal/ops/data/reseed"
	"github.com/firebreak-dev/firebreak/internal/ops/data/rollout"
	"github.com/firebreak-dev/firebreak/internal/ops/data/shell"
	"github.com/firebreak-dev/firebreak/internal/ops/data/tablerepair"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/appwatch"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/debugbundle"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/explain"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/risk"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/withheld"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/bootstrap"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/workeradmin"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// results lists the types that each command prints as JSON.
var results = map[string][]any{
	"access list":        {useraccess.Reader{}},
	"app list":           {listedApp{}},
	"authority add":      {authority.Result{}},
	"authority remove":   {authority.Result{}},
	"authority status":   {authority.Status{}},
	"authority use":      {authority.Result{}},
	"canary deny":        {canaryadmin.Answer{}},
	"canary list":        {canaryadmin.Answer{}},
	"canary release":     {canaryadmin.Answer{}},
	"checkpoint drill":   {backup.Restored{}},
	"checkpoint list":    {backup.Chain{}},
	"checkpoint restore": {backup.Restored{}},
	"checkpoint verify":  {backup.Restored{}},
	"context list":       {listedContext{}},
	"debug":              {debugbundle.About{}},
	"drain":              {machineadmin.Drained{}, workeradmin.Remaining{}},
	"undrain":            {machineadmin.Drained{}, workeradmin.Remaining{}},
	"edge forget":        {forgotten{}},
	"events":             {history.Change{}},
	"exec":               {query.Executed{}},
	"explain":            {explain.Answer{}, explain.URLAnswer{}},
	"follow corrosion":   {corrosion.Event{}, corrosion.Comparison{}},
	"host names":         {tokenadmin.Granted{}},
	"import csv":         {fileimport.Result{}},
	"init":               {bootstrap.Result{}},
	"join":               {joinAnswer{}},
	"leave":              {hostLeft{}, severalLeft{}, tokenadmin.Left{}, workeradmin.Evicted{}, forgotten{}},
	"machine destroy":    {machineadmin.Destroyed{}},
	"machine drain":      {machineadmin.Drained{}},
	"machine share":      {machineadmin.Shared{}},
	"machine undrain":    {machineadmin.Drained{}},
	"machine get":        {machineadmin.Found{}},
	"machine list":       {machineadmin.Machine{}},
	"machine move":       {machineadmin.Written{}},
	"machine publish":    {machineadmin.Written{}},
	"machine takeover":   {machineadmin.Written{}},
	"node verify":        {verifyAnswer{}},
	"query":              {query.Answer{}},
	"region add":         {addedRegion{}},
	"region list":        {listedRegion{}},
	"region restore":     {regionrestore.Result{}},
	"region start-over":  {startedOver{}},
	"region reseed":      {reseed.Plan{}, reseed.Result{}},
	"restore":            {tablerepair.Result{}},
	"revoke":             {revokedOperator{}, revokedToken{}},
	"route accept":       {decidedRoute{}},
	"route list":         {routeview.List{}},
	"route remove":       {decidedRoute{}},
	"schema apply":       {rollout.Plan{}, rollout.Result{}},
	"schema history":     {schemaChange{}},
	"schema plan":        {rollout.Plan{}},
	"schema status":      {rollout.Comparison{}},
	"sql":                {shell.Result{}},
	"status":             {statussurvey.Process{}, statussurvey.Notice{}, alarm.Alarm{}, overview.Runway{}, release.Version{}, risk.Report{}},
	"host list":          {overview.HostList{}},
	"token create":       {tokenadmin.Created{}},
	"token list":         {tokenadmin.Token{}},
	"token revoke":       {revokedToken{}},
	"wait":               {waitAnswer{}},
	"watch":              {appwatch.Event{}, query.Event{}},
	"where":              {whereAnswer{}},
	"withheld list":      {withheld.Listing{}},
	"withheld show":      {withheldCells{}},
	"worker drain":       {workeradmin.Remaining{}},
	"worker evict":       {workeradmin.Evicted{}},
}

// neverPrinted lists the keys of a shared type that a command leaves empty, so that JSON omits them.
var neverPrinted = map[string][]string{
	"canary deny":     {"canaries"},
	"canary list":     {"done"},
	"canary release":  {"canaries"},
	"machine move":    {"taken"},
	"machine publish": {"taken", "epoch", "next"},
}

func TestEveryKeyOfTheJSONIsInTheHelpOfItsCommand(t *testing.T) {
	root := Tree(checkpointcmd.Command())
	for path, values := range results {
		c, rest, err := root.Find(strings.Fields(path))
		if err != nil || len(rest) > 0 {
			t.Fatalf("there is no command %q", path)
		}
		for _, v := range values {
			for _, key := range jsonKeys(reflect.TypeOf(v), neverPrinted[path]) {
				if !slices.Contains(jsonhelp.Keys(c), key) {
					t.Errorf("the help of %s does not describe the key %s of %T", path, key, v)
				}
			}
		}
	}
}

func TestTheManualDescribesTheSharedKeys(t *testing.T) {
	for page, keys := range map[string][]string{
		"cli":      {"coverage", "complete", "points", "standing", "delayed_ms", "silent"},
		"coverage": jsonKeys(reflect.TypeFor[coverage.Entry](), nil),
	} {
		data, err := os.ReadFile("../../../../docs/reference/" + page + ".md")
		if err != nil {
			t.Fatal(err)
		}
		code := strings.Join(regexp.MustCompile("`[^`]+`").FindAllString(string(data), -1), " ")
		for _, key := range keys {
			if !slices.Contains(regexp.MustCompile(`\w+`).FindAllString(code, -1), key) {
				t.Errorf("%s.md does not describe the key %s", page, key)
			}
		}
	}
}

// describedElsewhere lists the types whose keys a command's help does not repeat when they are nested.
var describedElsewhere = []reflect.Type{
	reflect.TypeFor[record.Value](),   // in cli.md
	reflect.TypeFor[coverage.Entry](), // in coverage.md
	reflect.TypeFor[history.Change](), // in the help of events
}

// jsonKeys lists the JSON keys of a struct and of the structs in it, without the keys in skip and
// what is below them.
func jsonKeys(typ reflect.Type, skip []string) []string {
	var out []string
	for f := range typ.Fields() {
		key := keyOf(f)
		if key == "-" || slices.Contains(skip, key) || !f.IsExported() && !f.Anonymous {
			continue
		}
		if key != "" {
			out = append(out, key)
		}
		inner := f.Type
		for inner.Kind() == reflect.Pointer || inner.Kind() == reflect.Slice {
			inner = inner.Elem()
		}
		// An alarm contains alarms, so the walk must not enter typ again.
		if inner.Kind() == reflect.Struct && inner != typ && !slices.Contains(describedElsewhere, inner) {
			out = append(out, jsonKeys(inner, skip)...)
		}
	}
	return out
}

func keyOf(f reflect.StructField) string {
	key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return key
}

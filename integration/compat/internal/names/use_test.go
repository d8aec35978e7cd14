package names

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

const manual = "`NewClient` `Client.Cancel` `Client.Job().State` `Client.Status().Problems` `Client.Tx` `Client.Wait` `WithQueue` `WithoutFleet` " +
	"`QueueConfig.MaxDefers` `QueueConfig.Retry` `RetryPolicy.Jitter` `Define` `Definition.Publish` `Handler` `High` `tracking.Store` `postgres.Open`" +
	"\n\nImplement `core.Driver`."

func wantBroken(t *testing.T, want string, edits ...string) {
	t.Helper()
	release := shop.api(t)
	found, err := Find(release, []Page{{Path: "page.md", Text: manual}})
	testenv.Must(t, err)
	broken := Check(release, shop.edited(t, edits...).api(t), found)
	if got := strings.Join(slices.Sorted(maps.Keys(broken)), " "); got != want {
		t.Errorf("want %q to be broken, got %v", want, broken)
	}
}

func TestChangesThatKeepProgramsWorkingPass(t *testing.T) {
	t.Parallel()
	for name, edits := range map[string][]string{
		"nothing":                     {},
		"an unmentioned name goes":    {"func Unmentioned()", ""},
		"an unmentioned member goes":  {"; Host string", "", "func (*Tracker) Cancel(id string) error", ""},
		"a variadic option is added":  {"Cancel(id string)", "Cancel(id string, options ...Option)"},
		"a field is added":            {"MaxDefers int;", "MaxDefers, More int;"},
		"a field is embedded":         {"type QueueConfig struct { MaxDefers int;", "type limits struct{ MaxDefers int }\ntype QueueConfig struct { limits;"},
		"a parameter is widened":      {"Tx(tx pgx.Tx)", "Tx(tx any)"},
		"a first result is added":     {"Wait(id string)", "Wait(id string) error"},
		"an unmentioned type changes": {"type Option func(*Client)", "type Option interface{ apply() }", "Option", "Setting"},
		"an alias becomes the type":   {"= core.RetryPolicy", "struct{ Jitter int }"},
		"an internal type moves": {
			"Status() report.Status", "Status() Health\ntype Health struct{ Problems []string }", `"shop/internal/report"; `, "",
		},
		"an unmentioned type moves": {
			"(*tracking.Record, error)", "(*Record, error)\ntype Record struct{ State string }", `; "shop/tracking"`, "",
		},
		"an interface that users only call grows": {"Get(id string) Record", "Get(id string) Record; Put()"},
	} {
		t.Run(name, func(t *testing.T) { wantBroken(t, "", edits...) })
	}
}

func TestChangesThatBreakProgramsFail(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edits []string
		want  string
	}{
		"a function goes":                 {[]string{"; func Open()", ""}, "transport/postgres.Open"},
		"a method goes":                   {[]string{"func (*Client) Cancel(id string) error", ""}, "shop.Client.Cancel"},
		"a field goes":                    {[]string{"MaxDefers int;", ""}, "shop.QueueConfig.MaxDefers"},
		"an internal field goes":          {[]string{"Problems []string", ""}, "internal/report.Status.Problems"},
		"a type is renamed":               {[]string{"QueueConfig", "Queue"}, "shop.QueueConfig"},
		"a parameter changes":             {[]string{"Cancel(id string)", "Cancel(id int)"}, "shop.Client.Cancel"},
		"a parameter is added":            {[]string{"WithoutFleet()", "WithoutFleet(off bool)"}, "shop.WithoutFleet"},
		"an option is required":           {[]string{"options ...Option", "option Option"}, "shop.NewClient"},
		"a result is added":               {[]string{"Status() report.Status", "Status() (report.Status, error)"}, "shop.Client.Status"},
		"an option no longer fits":        {[]string{"WithoutFleet() Option", "WithoutFleet() Handler"}, "shop.WithoutFleet"},
		"a field's type changes":          {[]string{"MaxDefers int", "MaxDefers string"}, "shop.QueueConfig.MaxDefers"},
		"a field is embedded by pointer":  {[]string{"type QueueConfig struct { MaxDefers int;", "type limits struct{ MaxDefers int }\ntype QueueConfig struct { *limits;"}, "shop.QueueConfig.MaxDefers"},
		"a constant changes":              {[]string{"High = 1", `High = "high"`}, "shop.High"},
		"a function type changes":         {[]string{"Handler func(id string)", "Handler func(id int)"}, "shop.Handler"},
		"a generic method changes":        {[]string{"payload P", "payloads []P"}, "shop.Definition.Publish"},
		"an interface to implement grows": {[]string{"Close() error", "Close() error; Ping()"}, "core.Driver"},
	} {
		t.Run(name, func(t *testing.T) { wantBroken(t, c.want, c.edits...) })
	}
}

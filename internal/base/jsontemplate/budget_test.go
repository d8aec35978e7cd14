package jsontemplate

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"text/template"
)

var sampleValues = map[string]string{"v": "a <b> & c", "w": "second", "empty": ""}

func renderStrings(texts ...string) (filled []string, err error) {
	document, err := json.Marshal(texts)
	if err != nil {
		return nil, err
	}
	body, err := Document(document).Render(sampleValues)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(body, &filled)
	return filled, err
}

func TestATemplateThatWouldNotEndOrFitIsRefused(t *testing.T) {
	const endless = `{{range 100000000000}}{{end}}`
	const large = `{{$x := printf "%100000d" 1}}`
	for name, c := range map[string]struct {
		text string
		want error
	}{
		"an empty loop":            {endless, errRepeats},
		"a loop that continues":    {`{{range 100000000000}}{{continue}}{{end}}`, errRepeats},
		"nested loops":             {strings.Repeat(`{{range $}}`, 40) + strings.Repeat(`{{end}}`, 40), errRepeats},
		"a loop in if":             {`{{if .v}}` + endless + `{{end}}`, errRepeats},
		"a loop in else":           {`{{with .empty}}{{else}}` + endless + `{{end}}`, errRepeats},
		"a loop in a definition":   {`{{block "a" .}}` + endless + `{{end}}`, errRepeats},
		"recursion":                {`{{define "a"}}{{template "a"}}{{end}}{{template "a"}}`, errRepeats},
		"a loop around a printf":   {`{{range 100000}}{{printf "%100000d" 1}}{{end}}`, errTooLarge},
		"a loop around text":       {`{{range 999}}` + strings.Repeat("x", 2000) + `{{end}}`, errTooLarge},
		"widths":                   {`{{$x := printf "` + strings.Repeat("%999999[1]d", 5000) + `" 1}}`, errTooLarge},
		"widths from an argument":  {`{{$x := printf "` + strings.Repeat("%[1]*[1]d", 5000) + `" -999999}}`, errTooLarge},
		"a width beyond every int": {`{{$x := printf "%99999999999999999999d%99999999999999999999d" 1}}`, errTooLarge},
		"a repeated verb":          {large + `{{$x = printf "` + strings.Repeat("%[1]s", 50000) + `" $x}}`, errTooLarge},
		"a repeated argument":      {large + `{{$x = printf ""` + strings.Repeat(" $x", 50000) + `}}`, errTooLarge},
		"doubling with print":      {`{{$x := .v}}` + strings.Repeat(`{{$x = print $x $x}}`, 40), errTooLarge},
		"doubling with println":    {`{{$x := .v}}` + strings.Repeat(`{{$x = println $x $x}}`, 40), errTooLarge},
		"doubling with html":       {`{{$x := .v}}` + strings.Repeat(`{{$x = html $x $x}}`, 40), errTooLarge},
		"doubling with urlquery":   {`{{$x := .v}}` + strings.Repeat(`{{$x = urlquery $x $x}}`, 40), errTooLarge},
		"doubling with js":         {`{{$x := .v` + strings.Repeat(` | js`, 40) + `}}`, errTooLarge},
	} {
		_, err := renderStrings(c.text)
		if !errors.Is(err, c.want) || !strings.Contains(err.Error(), "body[0]") {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestTheStringsOfADocumentShareItsLimits(t *testing.T) {
	const half = `{{range 500}}{{end}}`
	if _, err := renderStrings(half, half); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	if _, err := renderStrings(half, half, `{{range 1}}{{end}}`); !errors.Is(err, errRepeats) {
		t.Errorf("above the limit: got %v", err)
	}
}

func TestLimitsLeaveTheResultOfATemplateUnchanged(t *testing.T) {
	for _, text := range []string{
		``,
		`{{range $name, $value := .}}{{if not $value}}{{continue}}{{end}}{{$name}}={{$value}};{{else}}none{{end}}`,
		`{{define "line"}}[{{.}}]{{end}}{{template "line" .v}}{{with .w}}{{template "line" .}}{{end}}`,
		`{{printf "%.*s|%-8s|%T" 3 .v .w 1}}{{printf "%d%%|20270104" 20270104}}`,
		`{{print 1 2 .v nil}}{{println .w}}{{.v | html}}{{.v | js}}{{.v | urlquery}}`,
	} {
		var want strings.Builder
		if err := template.Must(template.New("").Parse(text)).Execute(&want, sampleValues); err != nil {
			t.Fatal(err)
		}
		got, err := renderStrings(text)
		if err != nil || got[0] != want.String() {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want.String())
		}
	}
}

func TestALongPathIsShortenedInAnError(t *testing.T) {
	_, err := Document(`{"` + strings.Repeat("k", 100_000) + `": ["{{.missing}}"]}`).Render(sampleValues)
	if err == nil || len(err.Error()) > 1000 {
		t.Errorf("got %.2000v", err)
	}
}

package builtin_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/builtin"
)

// errorBodies have the forms of common frameworks. MESSAGE tells failures apart, while NUMBER and NAME differ from job to job.
var errorBodies = map[string]string{
	"problem+json": `{"type":"about:blank","title":"Invalid","status":422,"detail":"MESSAGE NUMBER"}`,
	"only a title": `{"type":"about:blank","title":"MESSAGE"}`,
	"OAuth":        `{"error":"invalid_request","error_description":"MESSAGE"}`,
	"a list":       `{"errors":["MESSAGE NUMBER"]}`,
	"quoted value": `{"message":"MESSAGE \"NAME\""}`,
	"NestJS":       `{"message":["MESSAGE"],"error":"Unprocessable Entity","statusCode":422}`,
	"Spring": `{"timestamp":"2027-01-05T19:18:55.NUMBER+00:00","status":500,"error":"Internal Server Error","message":"MESSAGE NUMBER",` +
		`"path":"/jobs"}`,
	"FastAPI": `{"detail":[{"type":"value_error","loc":["body","payload"],"msg":"MESSAGE","input":{"order":NUMBER,"name":"NAME",` +
		`"note":"Please leave the parcel with NAME, who lives next door, or else take it back to the depot"}}]}`,
	"Laravel": `{"message":"MESSAGE NUMBER","exception":"App\\Exceptions\\OrderException","file":"/var/www/app/Http/Controllers/JobController.php",` +
		`"line":31,"trace":[{"file":"/var/www/vendor/laravel/framework/src/Illuminate/Routing/Controller.php","line":54}]}`,
	"nginx": "<html>\r\n<head><title>MESSAGE</title></head>\r\n<body>\r\n<center><h1>MESSAGE</h1></center>\r\n<hr><center>nginx</center>\r\n</body>\r\n</html>",
	"Flask": "<!doctype html>\n<html lang=en>\n<head>\n<title>MESSAGE NUMBER // Werkzeug Debugger</title>\n" +
		`<link rel="stylesheet" href="?__debugger__=yes&amp;cmd=resource&amp;f=style.css">` + "\n" +
		`<link rel="shortcut icon" href="?__debugger__=yes&amp;cmd=resource&amp;f=console.png">`,
}

func TestQuotedBodiesHaveOneCauseForEachMessage(t *testing.T) {
	t.Parallel()
	messages := []string{"no such order", "out of credit", `\u8ba2\u5355`, `\u5e93\u5b58`}
	names := []string{"Ann", "Bartholomew", "Chen", "Dolores Ortega", "Eve"}
	for framework, template := range errorBodies {
		t.Run(framework, func(t *testing.T) {
			t.Parallel()
			causes := map[string]bool{}
			for _, message := range messages {
				for i, name := range names {
					fill := strings.NewReplacer("MESSAGE", message, "NUMBER", fmt.Sprint(7<<(5*i)), "NAME", name).Replace
					body, payload := fill(template), fill(`{"order":NUMBER,"name":"NAME"}`)
					err := answering(t, builtin.ResultAuto, http.StatusUnprocessableEntity, body)(t.Context(), jobWith(t, payload))
					causes[errtext.Cause(err.Error())] = true
				}
			}
			if len(causes) != len(messages) {
				t.Errorf("%d messages have %d causes:\n%s", len(messages), len(causes), strings.Join(slices.Sorted(maps.Keys(causes)), "\n"))
			}
		})
	}
}

func jobWith(t *testing.T, payload string) *core.Job {
	return decode(t, `{"jobId":"j","jobType":"t","payload":`+payload+`}`)
}

func TestAQuotedBodyHasNoValueOfThePayload(t *testing.T) {
	t.Parallel()
	var long string
	for i := range 2000 {
		long += fmt.Sprint(i, "x")
	}
	for name, c := range map[string]struct{ payload, body, want string }{
		"a repeated request": {
			`{"to":["ann@example.com"],"phone":15550123,"n":422,"vip":true}`, `{"msg":"no","input":{"to":["ann@example.com"],"phone":15550123,"n":422,"vip":true}}`,
			`{"msg":"no","input":{"to":["<*>"],"phone":<*>,"n":422,"vip":true}}`,
		},
		"the member error":  {`["Ann"]`, `{"error":"Ann is unknown"}`, `{"error":"<*> is unknown"}`},
		"a part of a word":  {`["Ann","no"]`, "no Annex or JoAnn for Ann", "no Annex or JoAnn for <*>"},
		"PHP's escapes":     {`["Zoë/7"]`, `{"message":"bad Zo\u00eb\/7"}`, `{"message":"bad <*>"}`},
		"quotes and lines":  {`["a \"b\"\nc"]`, `{"input":"a \"b\"\nc"}`, `{"input":"<*>"}`},
		"lines in text":     {`["Main St\n12"]`, "bad address Main St\n12.", "bad address <*>."},
		"HTML entities":     {`["O'Brien"]`, "<title>O&#x27;Brien is blocked</title>", "<title><*> is blocked</title>"},
		"a URL":             {`["al@example.com","Al Smith"]`, "bad /Al%20Smith?to=al%40example.com&n=Al+Smith", "bad /<*>?to=<*>&n=<*>"},
		"another case":      {`["Al Smith"]`, "no such AL SMITH", "no such <*>"},
		"no spaces":         {`["张三"]`, "用户张三不存在", "用户<*>不存在"},
		"a shortened value": {`["Please leave the parcel next door"]`, "bad note 'Please leave the pa...'", "bad note '<*>...'"},
		"a long value":      {`["` + long + `"]`, "bad file " + long, "bad file <*>"},
	} {
		err := answering(t, builtin.ResultAuto, http.StatusUnprocessableEntity, c.body)(t.Context(), jobWith(t, c.payload))
		if want := "HTTP 422: " + c.want; !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %q, want %q", name, err, want)
		}
	}
}

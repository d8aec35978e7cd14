package registry

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
)

func decoderFor(t *testing.T, options Options) core.Decoder {
	t.Helper()
	r, err := New(options)
	if err != nil {
		t.Fatal(err)
	}
	return r.Decoder(nil)
}

func reply(code int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code)
		fmt.Fprint(w, body)
	}
}

func TestOutagesSayWhatToFix(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		text    string
	}{
		"no credentials":       {reply(401, `{"error_code":40101,"message":"bad password secret"}`), "401: check the username and password"},
		"no permission":        {reply(403, `{"error_code":40301}`), "403: allow these credentials"},
		"rate limit":           {reply(429, ""), "429: wait"},
		"failure":              {reply(500, `{"error_code":40403,"schema":"\"int\""}`), "500: check its log"},
		"wrong path":           {reply(404, `{"error_code":404}`), "404: the reply is not that of"},
		"another web server":   {reply(404, "<html>"), "check the url and its path"},
		"a login page":         {reply(200, "<html>"+strings.Repeat(" ", maxSourceBytes)), "200: the reply is not that of"},
		"another JSON service": {reply(200, `{"ok":true}`), "200: the reply is not that of"},
		"a redirect":           {http.RedirectHandler("/elsewhere", http.StatusFound).ServeHTTP, "302: set the url"},
		"a cut connection":     {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "cannot be reached"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(c.handler)
			defer server.Close()
			d := decoderFor(t, Options{URL: strings.Replace(server.URL, "//", "//user:secret@", 1)})
			err := wantError(t, d, order(), true, c.text)
			if strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), server.URL) {
				t.Errorf("%q must name the address without its password", err)
			}
		})
	}
}

func TestRegistryWithoutGUIDsIsNotAnOutage(t *testing.T) {
	t.Parallel()
	fake := newFake()
	mux := http.NewServeMux()
	mux.Handle("/schemas/ids/", fake)
	server := httptest.NewServer(mux)
	defer server.Close()
	m := core.Origin{Body: []byte{}, Headers: header(valueHeader, "\x01"+guidBytes)}
	wantError(t, decoderFor(t, Options{URL: server.URL}), m, false, "schema "+guid+" is named by a GUID")
	wantError(t, decoderFor(t, Options{URL: server.URL + "/wrong"}), m, true, "check the url")

	mux.Handle("/schemas/guids/", status(http.StatusBadGateway))
	wantError(t, decoderFor(t, Options{URL: server.URL}), m, true, "status 502")
}

func TestCredentialsAreSent(t *testing.T) {
	t.Parallel()
	fake, sent := newFake(), make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if username, password, ok := r.BasicAuth(); ok {
			sent <- username + " " + password
		} else {
			sent <- r.Header.Get("Authorization")
		}
		fake.Answer(w, r)
	}))
	defer server.Close()
	withUser := strings.Replace(server.URL, "//", "//ann:a%2Fb@", 1)
	for want, options := range map[string]Options{
		"":           {URL: server.URL},
		"bob c:d":    {URL: server.URL, Username: "bob", Password: "c:d"},
		"ann a/b":    {URL: withUser},
		"ann other":  {URL: withUser, Password: "other"},
		"Bearer abc": {URL: server.URL, Token: "abc\n"},
	} {
		mustDecode(t, decoderFor(t, options), order())
		got := <-sent
		if got != want {
			t.Errorf("sent %q, want %q", got, want)
		}
	}
}

func TestMutualTLS(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA(t)
	both := ca.Client(ca.Issue("registry", time.Now().Add(time.Hour)))
	server := httptest.NewUnstartedServer(newFake())
	server.TLS = &tls.Config{Certificates: both.Certificates, ClientCAs: both.RootCAs, ClientAuth: tls.RequireAndVerifyClientCert}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	mustDecode(t, decoderFor(t, Options{URL: server.URL, TLS: both}), order())
	wantError(t, decoderFor(t, Options{URL: server.URL}), order(), true, "check tls.ca")
}

func TestInvalidOptionsAreRejectedWithoutQuotingThem(t *testing.T) {
	t.Parallel()
	const address = "http://127.0.0.1:1"
	for _, c := range []struct {
		options Options
		text    string
	}{
		{Options{}, "url is required"},
		{Options{URL: "secret:8081"}, "url must be an http"},
		{Options{URL: "http:///secret"}, "url must be an http"},
		{Options{URL: "http://ann:%secret@127.0.0.1"}, "url must be an http"},
		{Options{URL: "http://127.0.0.1:1/secret@127.0.0.1"}, "percent-encode"},
		{Options{URL: address + "?token=secret"}, "url must have no query"},
		{Options{URL: address, TLS: &tls.Config{}}, "tls needs an https"},
		{Options{URL: address, Token: "secret", Username: "ann"}, "token excludes"},
		{Options{URL: address, Token: "secret\nsecret"}, "token must be one line"},
		{Options{URL: address, Password: "secret"}, "password needs a username"},
	} {
		_, err := New(c.options)
		if err == nil || !strings.Contains(err.Error(), c.text) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %q", err, c.text)
		}
	}
}

package registry

import (
	"cmp"
	"encoding/base64"
	"net/url"
	"regexp"
	"strings"
	"unicode"
)

// server is one of the URLs of a registry.
type server struct {
	// address is the base URL, without credentials.
	address       string
	authorization string
}

// optionProblem is an invalid option. text continues a sentence that starts with the option's YAML key,
// and never quotes the value.
type optionProblem struct{ key, text string }

// nextURL matches the comma before a URL. Any other comma may be part of a password.
var nextURL = regexp.MustCompile(`(?i)\s*,\s*(https?://)`)

func serversOf(options Options) (servers []server, problem *optionProblem) {
	if options.URL == "" {
		return nil, &optionProblem{"url", "is required"}
	}
	for text := range strings.SplitSeq(nextURL.ReplaceAllString(options.URL, "\x00$1"), "\x00") {
		s, problem := serverAt(text, options)
		if problem != nil {
			return nil, problem
		}
		servers = append(servers, s)
	}
	return servers, nil
}

func serverAt(text string, options Options) (server, *optionProblem) {
	base, err := url.Parse(text)
	switch {
	case err != nil || (base.Scheme != "http" && base.Scheme != "https") || base.Hostname() == "":
		return server{}, &optionProblem{"url", "must be an http:// or https:// URL with a host"}
	case strings.ContainsAny(text, "?#") || strings.Contains(base.Path, "@"): // It may be the rest of a password.
		return server{}, &optionProblem{"url", "must have no query or fragment; percent-encode special characters in a password"}
	case options.TLS != nil && base.Scheme == "http":
		return server{}, &optionProblem{"tls", "needs an https:// URL"}
	}
	authorization, problem := authorizationOf(options, base.User)
	base.User = nil
	return server{address: strings.TrimRight(base.String(), "/"), authorization: authorization}, problem
}

func authorizationOf(options Options, inURL *url.Userinfo) (string, *optionProblem) {
	urlPassword, _ := inURL.Password()
	username, password := cmp.Or(options.Username, inURL.Username()), cmp.Or(options.Password, urlPassword)
	token := strings.TrimSpace(options.Token)
	switch {
	case (token != "" || options.TokenFile != "") && username+password != "":
		return "", &optionProblem{"token", "excludes a username and password"}
	case strings.ContainsFunc(token, unicode.IsControl):
		return "", &optionProblem{"token", "must be one line of text"}
	case token != "":
		return "Bearer " + token, nil
	case username != "":
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(username+":"+password)), nil
	case password != "":
		return "", &optionProblem{"password", "needs a username"}
	}
	return "", nil
}

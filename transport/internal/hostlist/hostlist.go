// Package hostlist parses URLs that name several hosts, which package url refuses.
package hostlist

import (
	"cmp"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// Parse parses the text after "scheme://". It returns each host as host:port, and the other parts in u.
// It returns no error, because those of package url may quote the password.
func Parse(scheme, rest, defaultPort string) (hosts []string, u *url.URL, ok bool) {
	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}
	authority, tail := rest[:end], rest[end:]
	at := strings.LastIndexByte(authority, '@')
	for host := range strings.SplitSeq(authority[at+1:], ",") {
		single, err := url.Parse(scheme + "://" + host)
		if err != nil || single.Hostname() == "" {
			return nil, nil, false
		}
		port := cmp.Or(single.Port(), defaultPort)
		if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
			return nil, nil, false
		}
		hosts = append(hosts, net.JoinHostPort(single.Hostname(), port))
	}
	u, err := url.Parse(scheme + "://" + authority[:at+1] + "host" + tail)
	return hosts, u, err == nil
}

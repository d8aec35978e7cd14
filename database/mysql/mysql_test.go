package mysql

import (
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	c, err := parseURL("mysql://app:p%40ss%2F:word@[::1]/shop?tls=true&loc=Etc/UTC")
	if err != nil || c.User != "app" || c.Passwd != "p@ss/:word" || c.Addr != "[::1]:3306" || c.DBName != "shop" || c.TLS == nil {
		t.Errorf("got %+v, %v", c, err)
	}
	for _, rest := range []string{"@localhost", "%@localhost/shop", "@tcp(localhost:3306)/shop", "@localhost/shop?tls=maybe", "@localhost/shop?strict=1"} {
		if _, err := parseURL("mysql://app:hunter2" + rest); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", rest, err)
		}
	}
}

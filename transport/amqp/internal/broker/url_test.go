package broker

import (
	"slices"
	"testing"
	"time"
)

func TestURLsAreReadAsTheyAreDocumented(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		url  string
		want Endpoint
	}{
		{"amqp://h", Endpoint{hosts: []string{"h:5672"}, Vhost: "/", User: "guest", Password: "guest", heartbeat: 10 * time.Second}},
		{"amqp://u:p%40@h1:1,h2/?heartbeat=30", Endpoint{hosts: []string{"h1:1", "h2:5672"}, Vhost: "/", User: "u", Password: "p@", heartbeat: 30 * time.Second}},
		{"amqps://h/%2Fa%2Fb", Endpoint{secure: true, hosts: []string{"h:5671"}, Vhost: "/a/b", User: "guest", Password: "guest", heartbeat: 10 * time.Second}},
		{"amqps://[::1]:7/shop?auth_mechanism=EXTERNAL", Endpoint{secure: true, hosts: []string{"[::1]:7"}, Vhost: "shop", User: "guest", Password: "guest", external: true, heartbeat: 10 * time.Second}},
	} {
		got, err := ParseURL(c.url)
		if err != nil {
			t.Errorf("%s: %v", c.url, err)
			continue
		}
		if !slices.Equal(got.hosts, c.want.hosts) {
			t.Errorf("%s: hosts %v, want %v", c.url, got.hosts, c.want.hosts)
		}
		got.hosts, c.want.hosts = nil, nil
		if got.secure != c.want.secure || got.Vhost != c.want.Vhost || got.User != c.want.User || got.Password != c.want.Password ||
			got.external != c.want.external || got.heartbeat != c.want.heartbeat {
			t.Errorf("%s: %+v, want %+v", c.url, got, c.want)
		}
	}
}

package config

import (
	"errors"
	"net"
	"strconv"

	"github.com/goconsumer/consumer/transport/schema"
)

// DefaultAdminListen is the default of admin.listen.
const DefaultAdminListen = "127.0.0.1:9090"

// Admin configures the admin server.
type Admin struct {
	Listen   string
	Token    string // secret
	ReadOnly bool
}

func adminKey() schema.Key {
	return schema.Key{Name: "admin", Doc: "HTTP server for health checks, metrics, the REST API and the dashboard.", Keys: []schema.Key{
		{Name: "listen", Type: schema.Checked(checkHostPort), Default: DefaultAdminListen, Doc: "Address as host:port."},
		{Name: "token", Type: schema.String(), Secret: true, Doc: "Bearer token. Required unless the address is loopback."},
		{Name: "read_only", Type: schema.Bool(), Default: false, Doc: "Reject every request that changes something."},
	}}
}

func (l *loader) loadAdmin() {
	s := l.root.at("admin")
	if !s.exists() {
		return
	}
	admin := &Admin{Listen: get[string](s, "listen"), Token: get[string](s, "token"), ReadOnly: get[bool](s, "read_only")}
	host, _, _ := net.SplitHostPort(admin.Listen)
	if admin.Token == "" && !s.isInvalid("token") && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		s.errorf("listen", "is not a loopback address, so admin.token must be set; set it or listen on 127.0.0.1")
	}
	l.config.Admin = admin
}

func checkHostPort(text string) error {
	_, port, err := net.SplitHostPort(text)
	if err != nil {
		return errors.New("must be host:port, for example 127.0.0.1:9090")
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return errors.New("must end in a port from 0 to 65535")
	}
	return nil
}

package testrabbit

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Vhost isolates one test's queues and exchanges on a shared server.
type Vhost struct {
	Server *Server
	Name   string
	// URL is written like the url of a transport.
	URL string
}

// Vhost makes a vhost that is deleted with the test.
func (s *Server) Vhost(t testing.TB) *Vhost {
	t.Helper()
	name := fmt.Sprintf("test-%s-%d", testserver.RunID, s.vhosts.Add(1))
	if err := s.AddVhost(t.Context(), name); err != nil {
		t.Fatalf("make a vhost: %v", err)
	}
	t.Cleanup(func() {
		// This fails harmlessly if the test has stopped the server.
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := s.api(ctx, http.MethodDelete, "vhosts/"+name, ""); err != nil {
			t.Logf("delete the test's vhost: %v", err)
		}
	})
	return &Vhost{Server: s, Name: name, URL: s.URL() + name}
}

// AddVhost makes a vhost in which guest may do everything.
func (s *Server) AddVhost(ctx context.Context, name string) error {
	err := s.api(ctx, http.MethodPut, "vhosts/"+name, "")
	if err == nil {
		err = s.api(ctx, http.MethodPut, "permissions/"+name+"/guest", `{"configure":".*","write":".*","read":".*"}`)
	}
	return err
}

// Limited creates a user with the given permission patterns in the vhost and returns its URL. The
// user is deleted with the test.
func (v *Vhost) Limited(t testing.TB, configure, write, read string) string {
	t.Helper()
	name := "limited-" + v.Name
	permissions, err := json.Marshal(map[string]string{"configure": configure, "write": write, "read": read})
	if err == nil {
		err = v.Server.api(t.Context(), http.MethodPut, "users/"+name, `{"password":"secret","tags":""}`)
	}
	if err == nil {
		err = v.Server.api(t.Context(), http.MethodPut, "permissions/"+v.Name+"/"+name, string(permissions))
	}
	if err != nil {
		t.Fatalf("make a user: %v", err)
	}
	t.Cleanup(func() {
		if err := v.Server.api(context.Background(), http.MethodDelete, "users/"+name, ""); err != nil {
			t.Logf("delete the test's user: %v", err)
		}
	})
	return strings.Replace(v.URL, "guest:guest", name+":secret", 1)
}

// Connect opens a connection to the vhost that is closed with the test.
func (v *Vhost) Connect(t testing.TB) *amqp.Connection {
	t.Helper()
	return connect(t, v.URL)
}

// CloseConnections makes the server close every client connection of the vhost,
// with 320 CONNECTION_FORCED.
func (v *Vhost) CloseConnections(t testing.TB) {
	t.Helper()
	v.Server.Ctl(t, "close_all_connections", "--vhost", v.Name, "closed by a test")
}

// api calls the server's HTTP API, path without its leading /api/.
func (s *Server) api(ctx context.Context, method, path, body string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, s.Management()+"/api/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	// An idle connection would fail goroutine leak checks.
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		text, _ := io.ReadAll(io.LimitReader(response.Body, 1000))
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return nil
}

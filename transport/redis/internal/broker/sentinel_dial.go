package broker

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// newFailoverClient returns a client of the master, which one silent sentinel cannot stop.
func (e *Endpoint) newFailoverClient(size int) *goredis.Client {
	options := e.universal().Failover()
	options.PoolSize = size
	options.Dialer = e.dialSentinelOrMaster
	if e.latest != nil {
		options.SentinelUsername = ""
		options.SentinelPassword = ""
		options.ClientName = "" // go-redis would send it before the login.
		options.OnConnect = e.logInToSentinel
	}
	client := goredis.NewFailoverClient(options)
	// These options are a copy that applies only to the master.
	client.Options().ClientName = e.Options.ClientName
	client.Options().OnConnect = e.Options.OnConnect
	// go-redis keeps a silent sentinel if the dial's deadline passes before that of the request to it.
	// Each step of the dial has a timeout of its own, and a command waits only until its own deadline.
	dial := client.Options().Dialer
	client.Options().Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return dial(context.WithoutCancel(ctx), network, addr)
	}
	return client
}

// dialSentinelOrMaster returns the connection to a sentinel of the URL only once that has answered. When
// one sentinel has named the master, go-redis abandons its dials to the others, but waits for their replies.
func (e *Endpoint) dialSentinelOrMaster(ctx context.Context, network, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	conn, err := e.Options.Dialer(ctx, network, addr)
	if err != nil || !slices.Contains(e.Hosts, addr) {
		return conn, err
	}
	deadline, _ := ctx.Deadline()
	err = ping(conn, deadline)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// ping needs no login, because a refusal of the command is an answer too.
func ping(conn net.Conn, deadline time.Time) error {
	_ = conn.SetDeadline(deadline) // a closed connection also fails the write
	_, err := conn.Write([]byte("*1\r\n$4\r\nPING\r\n"))
	if err != nil {
		return err
	}
	line, err := bufio.NewReader(conn).ReadSlice('\n')
	if err != nil {
		return err
	}
	reply := strings.TrimSpace(string(line))
	if reply != "+PONG" && !authFailure.MatchString(reply) && !unavailableCommand.MatchString(reply) {
		return fmt.Errorf("the sentinel at %s answered %q", conn.RemoteAddr(), reply)
	}
	_ = conn.SetDeadline(time.Time{})
	return nil
}

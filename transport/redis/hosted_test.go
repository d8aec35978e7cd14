package redis

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/everyoutcome"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
)

// without returns server arguments that remove commands.
func without(commands ...string) (args []string) {
	for _, command := range commands {
		args = append(args, "--rename-command", command, "")
	}
	return args
}

func TestJobsRunWithoutOptionalCommands(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		args, acl []string
		blocked   int // 2 without CLIENT TRACKING
	}{
		"renamed":       {without("CLIENT", "SCRIPT", "SCAN", "CONFIG", "LMOVE"), []string{"~*", "+@all"}, 2},
		"not dangerous": {nil, []string{"~*", "+@all", "-@dangerous"}, 1},
		"minimal ACL":   {nil, documentedACL(t, "consumer"), 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newLeveled(t, c.args...)
			grant(t, w.raw, "app", append(c.acl, "on", ">secret")...)
			w.url = as("app", w.server)
			// With these intervals, only the fallback can end a wait within the test.
			s, _ := w.open(Options{Block: time.Hour, DelayPoll: time.Hour}, byLevel)
			received := make(chan []*core.Delivery, 1)
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
				defer cancel()
				ds, _ := s.Receive(ctx, 1)
				received <- ds
			}()
			w.blocked(c.blocked)
			w.pushTo(w.keys.Lists[0], largeJob("a"))
			ds := <-received
			if len(ds) != 1 {
				t.Fatal("the job in the priority list was not received")
			}
			if err := w.settle(s, core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Delay: time.Millisecond})[0]; err != nil {
				t.Fatal(err)
			}
			w.settleAll(s, core.VerdictDone, w.receive(s, 1)...)
			if _, err := s.leases.Scan(t.Context(), lease.Cursor{}); err != nil {
				t.Errorf("search for orphans: %v", err)
			}
			if _, err := s.driver.Diagnose(t.Context(), binding()); err != nil {
				t.Errorf("diagnose: %v", err)
			}
			w.close(s)
			if !w.drained() {
				t.Error("a job is left")
			}
		})
	}
}

func TestMissingRequiredCommandIsNamed(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"BLMOVE", "EVAL"} {
		_, err := newFixture(t, without(command)...).driver(quick).OpenSource(t.Context(), binding(), &recorder{})
		if !setuperr.Is(err) || !strings.Contains(strings.ToUpper(err.Error()), command) {
			t.Errorf("without %s: %v", command, err)
		}
	}
}

// beforeCommand is a hook that can rewrite or reject a single command.
type beforeCommand func(goredis.Cmder) error

func (beforeCommand) DialHook(next goredis.DialHook) goredis.DialHook { return next }

func (beforeCommand) ProcessPipelineHook(next goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	return next
}

func (f beforeCommand) ProcessHook(next goredis.ProcessHook) goredis.ProcessHook {
	return func(ctx context.Context, cmd goredis.Cmder) error {
		if err := f(cmd); err != nil {
			return err
		}
		return next(ctx, cmd)
	}
}

// ElastiCache Serverless rejects scripts without keys.
func TestEveryScriptCallHasAKey(t *testing.T) {
	t.Parallel()
	d := newFixture(t).driver(Options{})
	client := d.pool.ForSlot(0)
	client.AddHook(beforeCommand(func(cmd goredis.Cmder) error {
		if strings.HasPrefix(cmd.Name(), "eval") && cmd.Args()[2] == 0 {
			return errors.New("script without keys")
		}
		return nil
	}))
	if client.Eval(t.Context(), "return 1", nil).Err() == nil {
		t.Fatal("the hook accepts a script without keys")
	}
	everyoutcome.Run(t, d, core.Binding{})
}

func TestReplayWorksWhereScriptFlagsDoNotCompile(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	d := w.driver(Options{})
	// After a space, newer servers reject the flags line just as Redis 6.2 does.
	rejected := false
	d.pool.ForSlot(0).AddHook(beforeCommand(func(cmd goredis.Cmder) error {
		if args := cmd.Args(); cmd.Name() == "eval" && strings.HasPrefix(args[1].(string), "#!lua") {
			args[1], rejected = " "+args[1].(string), true
		}
		return nil
	}))
	w.pushTo(w.keys.Dead, `{"job":`+job("a")+`,"error":"e","at":1,"reason":"failed"}`)
	if report, err := replayAll(t.Context(), d, nil); err != nil || !rejected || report.Replayed != 1 || len(w.list(w.keys.Ready)) != 1 {
		t.Errorf("replay: %+v, %v", report, err)
	}
}

func TestProviderURLs(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "s")
	w := newFixture(t, "--unixsocket", socket)
	grant(t, w.raw, "app", "on", ">a+b=", "~*", "+@all")
	secure := testredis.StartTLS(t, testcert.NewCA(t), "--tls-auth-clients", "no")
	for url, want := range map[string]string{
		"unix://" + socket: "default",
		"redis+unix://" + socket + "?db=1&username=app&password=a%2Bb%3D": "app",
		"valkey://app:a+b=@" + w.server.Addr + "?family=0":                "app",
		"valkeys://" + secure.Addr + "?skip_verify=true":                  "default",
		"rediss://" + secure.Addr + "/0?ssl_cert_reqs=CERT_NONE":          "default",
	} {
		if _, ok := (transport.Set{Transport()}).Find(url); !ok {
			t.Errorf("%s does not select the transport", url)
		}
		w.url = url
		// A source would open several connections at once, whose handshakes wait for each other within the dial's timeout.
		d := w.driver(Options{TLS: &tls.Config{MinVersion: tls.VersionTLS12}})
		q, _, err := d.resolve(binding())
		testenv.Must(t, err)
		_, err = d.Inspect(t.Context(), binding())
		testenv.Must(t, err)
		conn := broker.NewBlockingConn(q, time.Second, broker.ByUnblock, nil)
		t.Cleanup(conn.Close)
		if user, err := conn.Client.ACLWhoAmI(t.Context()).Result(); user != want {
			t.Errorf("%s: user %q, %v", url, user, err)
		}
	}
	w.url = "rediss://" + secure.Addr + "?ssl_cert_reqs=required"
	// Go would load the system's CAs during the handshake, which on a busy machine takes longer than the dial may.
	trustsNoCA := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}
	_, err := w.driver(Options{TLS: trustsNoCA}).Inspect(t.Context(), binding())
	if !setuperr.Is(err) || !errors.As(err, new(x509.UnknownAuthorityError)) {
		t.Errorf("an unknown CA: %v", err)
	}
	w.url = "unix://" + socket
	s, _ := w.open(Options{})
	w.push(job("a"))
	w.settleAll(s, core.VerdictDone, w.receive(s, 1)...)
}

func FuzzCheckURLHidesThePassword(f *testing.F) {
	for _, seed := range []string{"", "h", "/run/s", "h?skip_verify=1", "h?ssl_cert_reqs=x", "h,i/1?master=m"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, rest string) {
		for _, scheme := range Transport().Schemes {
			err := checkURL(scheme + "://u:canary@" + rest)
			if err != nil && strings.Contains(err.Error(), "canary") && !strings.Contains(rest, "canary") {
				t.Errorf("%s: %v", scheme, err)
			}
		}
	})
}

func TestQueueLeavesJobsOfALongerNameAlone(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for style, name := range map[KeyStyle]string{KeyStylePlain: queue + ":mail/é", KeyStyleHashtag: queue + "}:mail"} {
		if _, err := Transport().QueueName.Parse(name); err != nil {
			t.Fatal(err)
		}
		long, _ := w.open(Options{KeyStyle: style}, func(b *core.Binding) { b.Queue = name })
		w.pushTo(long.queue.Keys.Ready, job("a"))
		held := w.receive(long, 1)
		short, _ := w.open(Options{KeyStyle: style})
		if _, err := short.leases.Scan(t.Context(), lease.Cursor{}); err != nil {
			t.Fatal(err)
		}
		w.settleAll(long, core.VerdictDone, held...) // stale if the other queue took it
	}
}

// replicationFix returns the severity and the fix of doctor's replication check.
func (w *fixture) replicationFix(wait int) string {
	w.Helper()
	findings, err := w.driver(Options{WaitReplicas: wait}).Diagnose(w.Context(), binding())
	for _, f := range findings {
		if f.Check == "replication" {
			return string(f.Severity) + ": " + f.Fix
		}
	}
	return fmt.Sprint(err)
}

func TestDoctorRecommendsWaitOnlyWhereItWorks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		args   []string
		byWait []string
	}{
		"with WAIT":    {nil, []string{"warning: set redis.wait_replicas: 2", "warning: set redis.wait_replicas: 2", "ok"}},
		"without WAIT": {without("WAIT"), []string{"warning: use a server that has WAIT", "error: remove redis.wait_replicas"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t, c.args...)
			for range 2 {
				testredis.Start(t, "--replicaof", strings.Replace(w.server.Addr, ":", " ", 1))
			}
			w.eventually("both replicas are connected", func() bool { return strings.Contains(w.raw.Info(t.Context()).Val(), "connected_slaves:2") })
			for wait, want := range c.byWait {
				if got := w.replicationFix(wait); !strings.HasPrefix(got, want) {
					t.Errorf("wait_replicas %d: got %q, want %q", wait, got, want)
				}
			}
		})
	}
}

func TestAWorkerWithoutWaitNamesTheSetting(t *testing.T) {
	t.Parallel()
	_, err := newFixture(t, without("WAIT")...).driver(Options{WaitReplicas: 1}).OpenSource(t.Context(), binding(), &recorder{})
	if !setuperr.Is(err) || !strings.Contains(err.Error(), "remove redis.wait_replicas") {
		t.Errorf("got %v", err)
	}
}

func TestRefusalsInsideAScriptAreRecognisedOnEveryServer(t *testing.T) {
	t.Parallel()
	for _, kind := range []testredis.Kind{testredis.Redis, testredis.Redis8, testredis.Valkey} {
		t.Run(string(kind), func(t *testing.T) {
			w := fixtureOn(t, testredis.StartKind(t, kind, without("ZCARD")...))
			grant(t, w.raw, "default", "-llen")
			for command, want := range map[string]string{"LLEN": "give the redis user", "ZCARD": broker.MissingCommandFix} {
				refusal := w.raw.Eval(t.Context(), "return redis.call(ARGV[1], KEYS[1])", []string{"key"}, command).Err()
				err := w.driver(Options{}).pool.WrapSetup("count", refusal)
				if !setuperr.Is(err) || !strings.Contains(err.Error(), want) {
					t.Errorf("%s: got %v", command, err)
				}
			}
		})
	}
}

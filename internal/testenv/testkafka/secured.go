package testkafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Secured is a server that wants to know who its clients are and what they may do.
// Whoever comes to the plain listener, as Access does, may do everything; all others have
// the rights that Allow gave them.
type Secured struct {
	*Server
	SASL    string       // host:port of the listener with a login, without TLS
	TLS     string       // host:port of the one with TLS, which wants a client certificate: who that names is the user
	SASLTLS string       // host:port of the one with both, which wants no client certificate
	CA      *testcert.CA // has signed the server's certificate and must have signed the clients'
}

// The user whom PLAIN knows. Users of SCRAM are made by AddUser.
const (
	PlainUser     = "plainuser"
	PlainPassword = "plain secret/@" // has to be percent-encoded in a URL
)

// StartSecured runs a server for this test alone. Without Kafka on this machine the test
// is skipped, or fails where CONSUMER_REQUIRE_BROKERS names kafka.
func StartSecured(t testing.TB) *Secured {
	t.Helper()
	testenv.Full(t)
	find(t)
	c, err := newCluster(1, t.TempDir())
	if err != nil {
		t.Fatalf("start Kafka: %v", err)
	}
	t.Cleanup(c.close)
	ports, err := testserver.FreePorts(3)
	if err != nil {
		t.Fatalf("start Kafka: %v", err)
	}
	at := func(i int) string { return net.JoinHostPort("127.0.0.1", ports[i]) }
	s := &Secured{Server: c.Nodes[0], SASL: at(0), TLS: at(1), SASLTLS: at(2), CA: testcert.NewCA(t)}
	s.further = ",SASL_PLAINTEXT://" + s.SASL + ",SSL://" + s.TLS + ",SASL_SSL://" + s.SASLTLS
	s.security = strings.NewReplacer(
		"$keystore", s.keyStore(t), "$truststore", s.CA.File, "$user", PlainUser, "$password", PlainPassword,
	).Replace(securitySettings)
	s.tellFailure(t)
	if err := c.start(); err != nil {
		t.Fatalf("start Kafka: %v", err)
	}
	testserver.TellVersion(t, "Kafka", s.Version)
	return s
}

// keyStore writes the server's own key and certificate into one file.
func (s *Secured) keyStore(t testing.TB) string {
	t.Helper()
	own := s.CA.Issue("broker", time.Now().Add(time.Hour))
	key, err := os.ReadFile(own.Key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := os.ReadFile(own.Cert)
	if err != nil {
		t.Fatal(err)
	}
	file := s.file("keystore.pem")
	if err := os.WriteFile(file, append(key, certificate...), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// AddUser makes a user for SCRAM, with both hashes.
func (s *Secured) AddUser(t testing.TB, name, password string) {
	t.Helper()
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} { // a request takes a user once
		s.do(t, "make user "+name, func(ctx context.Context, client *kgo.Client) error {
			altered, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, nil,
				[]kadm.UpsertSCRAM{{User: name, Mechanism: mechanism, Iterations: 4096, Password: password}})
			if err != nil {
				return err
			}
			return altered.Error()
		})
	}
}

// Right is what a user may do with something. Names that end in * are prefixes.
type Right struct {
	Operations []kadm.ACLOperation
	Topics     []string
	Groups     []string
	TxnIDs     []string // transactional ids
}

// Allow gives a user rights. They are in force when it returns.
func (s *Secured) Allow(t testing.TB, user string, rights ...Right) {
	t.Helper()
	s.do(t, "give rights to "+user, func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		for _, right := range rights {
			for _, b := range right.builders(user) {
				made, err := admin.CreateACLs(ctx, b)
				if err != nil {
					return err
				}
				for _, result := range made {
					err = errors.Join(err, result.Err)
				}
				if err == nil {
					err = known(ctx, admin, b)
				}
				if err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// known waits until the server has heard of rights from its controller.
func known(ctx context.Context, admin *kadm.Client, b *kadm.ACLBuilder) error {
	for {
		found, err := admin.DescribeACLs(ctx, b)
		if err != nil {
			return err
		}
		missing := false
		for _, result := range found {
			missing = missing || len(result.Described) == 0
		}
		if !missing {
			return nil
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

func (r Right) builders(user string) []*kadm.ACLBuilder {
	var all []*kadm.ACLBuilder
	add := func(names []string, to func(b *kadm.ACLBuilder, name ...string) *kadm.ACLBuilder) {
		for _, name := range names {
			pattern := kadm.ACLPatternLiteral
			prefix, isPrefix := strings.CutSuffix(name, "*")
			if isPrefix {
				pattern = kadm.ACLPatternPrefixed
			}
			b := kadm.NewACLs().Allow("User:" + user).AllowHosts().Operations(r.Operations...).ResourcePatternType(pattern)
			all = append(all, to(b, prefix))
		}
	}
	add(r.Topics, (*kadm.ACLBuilder).Topics)
	add(r.Groups, (*kadm.ACLBuilder).Groups)
	add(r.TxnIDs, (*kadm.ACLBuilder).TransactionalIDs)
	return all
}

// URL is a listener's address as a transport's URL, for a user of SASL; query is what
// stands behind the address.
func URL(scheme, address, user, password, query string) string {
	u := url.URL{Scheme: scheme, Host: address, RawQuery: query}
	if user != "" {
		u.User = url.UserPassword(user, password)
	}
	return u.String()
}

var securitySettings = strings.Join([]string{
	"",
	"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL",
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:ANONYMOUS",
	"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
	loginSettings("sasl_plaintext"),
	loginSettings("sasl_ssl"),
	"ssl.keystore.type=PEM",
	"ssl.keystore.location=$keystore",
	"ssl.truststore.type=PEM",
	"ssl.truststore.location=$truststore",
	"ssl.principal.mapping.rules=RULE:^CN=(.*?)$/$1/",
	"listener.name.ssl.ssl.client.auth=required",
	"listener.name.sasl_ssl.ssl.client.auth=none",
	"",
}, "\n")

func loginSettings(listener string) string {
	setting := "listener.name." + listener + ".%s.sasl.jaas.config=org.apache.kafka.common.security.%s required%s;\n"
	return fmt.Sprintf(setting, "plain", "plain.PlainLoginModule", ` user_$user="$password"`) +
		fmt.Sprintf(setting, "oauthbearer", "oauthbearer.OAuthBearerLoginModule", ` unsecuredLoginStringClaim_sub="broker"`) +
		fmt.Sprintf(setting, "scram-sha-256", "scram.ScramLoginModule", "") +
		fmt.Sprintf(setting, "scram-sha-512", "scram.ScramLoginModule", "")
}

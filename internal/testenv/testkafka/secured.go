package testkafka

import (
	"cmp"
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

// Secured is a server with authentication and ACLs. Clients of the plaintext listener, such as
// Access, are superusers. All others need ACLs from Allow.
type Secured struct {
	*Server
	SASL    string       // host:port of the SASL_PLAINTEXT listener
	TLS     string       // host:port of the SSL listener; the client certificate's CN is the user
	SASLTLS string       // host:port of the SASL_SSL listener, which needs no client certificate
	CA      *testcert.CA // issues the server and client certificates
}

// The credentials for SASL PLAIN. AddUser creates SCRAM users.
const (
	PlainUser     = "plainuser"
	PlainPassword = "plain secret/@" // has to be percent-encoded in a URL
)

// StartSecured is Start for a Secured server. settings override lines of its server.properties.
func StartSecured(t testing.TB, settings ...string) *Secured {
	t.Helper()
	testenv.Full(t)
	requireKafka(t)
	testserver.Admit(t)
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
	s.extraListeners = ",SASL_PLAINTEXT://" + s.SASL + ",SSL://" + s.TLS + ",SASL_SSL://" + s.SASLTLS
	s.security = strings.NewReplacer(
		"$keystore", s.keyStore(t), "$truststore", s.CA.File, "$user", PlainUser, "$password", PlainPassword,
	).Replace(securitySettings) + strings.Join(settings, "\n") + "\n"
	s.logOnFailure(t)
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

// AddUser creates a user for SCRAM-SHA-256 and SCRAM-SHA-512.
func (s *Secured) AddUser(t testing.TB, name, password string) {
	t.Helper()
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} { // a request may name a user only once
		s.do(t, "create user "+name, func(ctx context.Context, client *kgo.Client) error {
			altered, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, nil,
				[]kadm.UpsertSCRAM{{User: name, Mechanism: mechanism, Iterations: 4096, Password: password}})
			if err != nil {
				return err
			}
			return altered.Error()
		})
	}
}

// ACL allows operations on resources. Names that end in * are prefixes.
type ACL struct {
	Operations []kadm.ACLOperation
	Topics     []string
	Groups     []string
	TxnIDs     []string // transactional ids
	Cluster    bool
}

// Allow creates ACLs for a user and waits until they apply.
func (s *Secured) Allow(t testing.TB, user string, acls ...ACL) {
	t.Helper()
	s.do(t, "create ACLs for "+user, func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		for _, acl := range acls {
			for _, b := range acl.builders(user) {
				created, err := admin.CreateACLs(ctx, b)
				if err != nil {
					return err
				}
				for _, result := range created {
					err = errors.Join(err, result.Err)
				}
				if err == nil {
					err = awaitACLs(ctx, admin, b)
				}
				if err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// awaitACLs waits until the broker has received the ACLs from the controller.
func awaitACLs(ctx context.Context, admin *kadm.Client, b *kadm.ACLBuilder) error {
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

func (r ACL) builders(user string) []*kadm.ACLBuilder {
	var all []*kadm.ACLBuilder
	add := func(names []string, to func(b *kadm.ACLBuilder, name ...string) *kadm.ACLBuilder) {
		for _, name := range names {
			pattern := kadm.ACLPatternLiteral
			prefix, isPrefix := strings.CutSuffix(name, "*")
			if isPrefix && prefix != "" {
				pattern = kadm.ACLPatternPrefixed
			}
			b := kadm.NewACLs().Allow("User:" + user).AllowHosts().Operations(r.Operations...).ResourcePatternType(pattern)
			all = append(all, to(b, cmp.Or(prefix, name)))
		}
	}
	add(r.Topics, (*kadm.ACLBuilder).Topics)
	add(r.Groups, (*kadm.ACLBuilder).Groups)
	add(r.TxnIDs, (*kadm.ACLBuilder).TransactionalIDs)
	if r.Cluster {
		add([]string{"kafka-cluster"}, func(b *kadm.ACLBuilder, _ ...string) *kadm.ACLBuilder { return b.Clusters() })
	}
	return all
}

// URL builds a transport URL. user and query may be empty.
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

package outage

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// accounts manages the users of a server, as a secrets manager does.
type accounts struct {
	broker e2e.Broker
	// add creates a user, and returns its URL.
	add func(user string) string
	// revoke ends a user's login, and closes no connection.
	revoke func(user string)
}

var accountsOnEachBroker = map[string]func(*testing.T) accounts{
	"PostgreSQL": func(t *testing.T) accounts { return postgresAccounts(t, testsql.Postgres) },
	"Redis":      redisAccounts,
	"RabbitMQ":   func(t *testing.T) accounts { return rabbitMQAccounts(t, testrabbit.V3) },
	"Kafka":      kafkaAccounts,
}

func postgresAccounts(t *testing.T, kind testsql.Kind) accounts {
	testenv.Transport(t, "postgres")
	b := e2e.NewPostgresOn(t, testsql.Start(t, kind))
	return accounts{
		broker: b,
		add: func(user string) string {
			b.DB.Exec("CREATE USER " + user + " IN ROLE test")
			return strings.Replace(b.URL(), "test@", user+":"+passwordMark+"@", 1)
		},
		revoke: func(user string) { b.DB.Exec("DROP ROLE " + user) },
	}
}

func redisAccounts(t *testing.T) accounts {
	server := testredis.Start(t)
	setUser := func(rules ...any) {
		testenv.Must(t, server.Client().Do(t.Context(), append([]any{"ACL", "SETUSER"}, rules...)...).Err())
	}
	return accounts{
		broker: e2e.NewRedis(server),
		add: func(user string) string {
			setUser(user, "on", ">"+passwordMark, "~*", "&*", "+@all")
			return "redis://" + user + ":" + passwordMark + "@" + server.Addr
		},
		revoke: func(user string) { setUser(user, "off", "-@all") },
	}
}

func rabbitMQAccounts(t *testing.T, release testrabbit.Release) accounts {
	server := testrabbit.Start(t, release)
	vhost := server.Vhost(t)
	return accounts{
		broker: e2e.NewRabbitMQOn(vhost, "quorum"),
		add: func(user string) string {
			server.Ctl(t, "add_user", user, passwordMark)
			server.Ctl(t, "set_permissions", "-p", vhost.Name, user, ".*", ".*", ".*")
			return "amqp://" + user + ":" + passwordMark + "@" + server.Addr + "/" + vhost.Name
		},
		revoke: func(user string) { server.Ctl(t, "clear_permissions", "-p", vhost.Name, user) },
	}
}

func allowPlay(t *testing.T, server *testkafka.Secured, user string) {
	own := []string{"play*"}
	server.Allow(t, user, testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpAll}, Topics: own, Groups: own, TxnIDs: own})
}

func kafkaAccounts(t *testing.T) accounts {
	server := testkafka.StartSecured(t)
	return accounts{
		broker: e2e.NewKafkaOn(t, server.Server),
		add: func(user string) string {
			server.AddUser(t, user, passwordMark)
			allowPlay(t, server, user)
			return testkafka.URL("kafka", server.SASL, user, passwordMark, "sasl=scram-sha-512")
		},
		revoke: func(user string) {
			admin := server.Admin(t)
			all := kadm.NewACLs().Allow("User:" + user).AllowHosts().AnyResource().Operations(kadm.OpAny).ResourcePatternType(kadm.ACLPatternAny)
			_, err := admin.DeleteACLs(t.Context(), all)
			testenv.Must(t, err)
			_, err = admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha512}}, nil)
			testenv.Must(t, err)
		},
	}
}

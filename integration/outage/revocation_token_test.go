package outage

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

// tokenIssuer writes a token that expires at a time into the file that a lab's hosts read.
type tokenIssuer func(expiry time.Time)

func encodeToken(parts ...string) string {
	for i, part := range parts {
		parts[i] = base64.RawURLEncoding.EncodeToString([]byte(part))
	}
	return strings.Join(parts, ".")
}

func kafkaWithTokens(t *testing.T, settings ...string) (*e2e.Lab, tokenIssuer) {
	server, file := testkafka.StartSecured(t, settings...), filepath.Join(t.TempDir(), "token")
	allowPlay(t, server, "worker")
	l := e2e.NewAdmin(t, e2e.NewKafkaOn(t, server.Server))
	l.Edit(l.Broker.URL(), "kafka://"+server.SASL, "kafka: {group:", fmt.Sprintf("kafka: {oauth: {token_file: %q}, group:", file))
	return l, func(expiry time.Time) {
		writeText(t, file, encodeToken(`{"alg":"none"}`, fmt.Sprintf(`{"sub":"worker","exp":%d}`, expiry.Unix()), ""))
	}
}

const (
	signingKey = "a key that signs the tokens of this test"
	// enableOAuth also shortens the time for which a channel keeps its permissions.
	enableOAuth = `{ok, File} = application:get_env(rabbit, enabled_plugins_file), file:delete(File),
		file:write_file(File, "[rabbitmq_management,rabbitmq_auth_backend_oauth2]."), rabbit_plugins:ensure(File),
		Key = #{<<"kty">> => <<"MAC">>, <<"alg">> => <<"HS256">>, <<"value">> => <<"` + signingKey + `">>},
		application:set_env(rabbitmq_auth_backend_oauth2, resource_server_id, <<"rabbitmq">>),
		application:set_env(rabbitmq_auth_backend_oauth2, key_config, [{signing_keys, #{<<"default">> => {map, Key}}}]),
		application:set_env(rabbit, channel_tick_interval, 500),
		application:set_env(rabbit, auth_backends, [rabbit_auth_backend_internal, rabbit_auth_backend_oauth2]).`
)

func rabbitMQWithTokens(t *testing.T, release testrabbit.Release) (*e2e.Lab, tokenIssuer) {
	server, file := testrabbit.Start(t, release), filepath.Join(t.TempDir(), "url")
	server.Ctl(t, "eval", enableOAuth)
	vhost := server.Vhost(t)
	l := e2e.NewAdmin(t, e2e.NewRabbitMQOn(vhost, "quorum"))
	l.Edit(l.Broker.URL(), "file:"+file)
	return l, func(expiry time.Time) {
		const scope = `["rabbitmq.configure:*/*","rabbitmq.read:*/*","rabbitmq.write:*/*"]`
		claims := fmt.Sprintf(`{"sub":"worker","aud":["rabbitmq"],"scope":%s,"exp":%d}`, scope, expiry.Unix())
		signed := encodeToken(`{"alg":"HS256","kid":"default"}`, claims)
		mac := hmac.New(sha256.New, []byte(signingKey))
		mac.Write([]byte(signed))
		writeText(t, file, "amqp://worker:"+signed+"."+encodeToken(string(mac.Sum(nil)))+"@"+server.Addr+"/"+vhost.Name)
	}
}

func TestWorkGoesOnWithANewTokenAfterTheOldOneHasExpired(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, start := range map[string]func(*testing.T) (*e2e.Lab, tokenIssuer){
		"Kafka": func(t *testing.T) (*e2e.Lab, tokenIssuer) {
			return kafkaWithTokens(t, "connections.max.reauth.ms=3600000")
		},
		"RabbitMQ3": func(t *testing.T) (*e2e.Lab, tokenIssuer) { return rabbitMQWithTokens(t, testrabbit.V3) },
		"RabbitMQ4": func(t *testing.T) (*e2e.Lab, tokenIssuer) { return rabbitMQWithTokens(t, testrabbit.V4) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, issue := start(t)
			useStores(l)
			issue(time.Now().Add(time.Hour))
			l.Expect("publish --process=play --type=play.job", 0) // The program is built before the token's time begins.
			expiry := time.Now().Add(30 * time.Second)
			issue(expiry)
			s := startRotatingHost(l)
			issue(expiry.Add(time.Hour))
			s.wantRetriedWork()
			wait.Sleep(t.Context(), time.Until(expiry)+2*time.Second)
			s.wantRetriedWork()
			s.wantNoLog("process.failed", "job.dead")
		})
	}
}

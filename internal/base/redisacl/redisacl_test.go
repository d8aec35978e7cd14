package redisacl_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/redisacl"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

var role = slices.Concat(
	redisacl.On(redisacl.Named("lock"), "GET", "SET 0"),
	redisacl.On(redisacl.Below("jobs [eu]:"), "GET", "HLEN"),
	redisacl.Role{redisacl.Keyless("TIME"), redisacl.Keyless("CLUSTER", "SLOTS")},
)

const allRules = `+cluster|slots +eval +evalsha +get +hlen +set +time ~jobs?\[eu]:* ~lock`

// connectWith returns a client whose user has some rules.
func connectWith(t *testing.T, rules string) *redis.Client {
	server := testredis.Start(t)
	testenv.Must(t, server.Client().ACLSetUser(t.Context(), "app", strings.Fields("on >secret "+rules)...).Err())
	client := redis.NewClient(&redis.Options{Addr: server.Addr, Username: "app", Password: "secret"})
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func TestCheckAsksForExactlyTheMissingRules(t *testing.T) {
	t.Parallel()
	for rules, want := range map[string]string{
		allRules:                                "",
		allRules + " -set -time":                "+set +time",
		allRules + " -cluster":                  "+cluster|slots",
		allRules + " resetkeys ~lock":           `~jobs?\[eu]:*`,
		allRules + " resetkeys ~lock ~jobs?e:*": `~jobs?\[eu]:*`,
		allRules + " -evalsha":                  allRules,
		"+@all":                                 allRules,
	} {
		t.Run(rules, func(t *testing.T) {
			t.Parallel()
			err := role.Check(t.Context(), connectWith(t, rules), "lock")
			_, got, _ := strings.Cut(fmt.Sprint(err), "ACL SETUSER <user name> ")
			if strings.TrimSuffix(got, "`") != want || secret.IsDenied(err) != (want != "") {
				t.Errorf("got %v, want the rules %q", err, want)
			}
		})
	}
}

func TestCheckServerListsUnknownCommands(t *testing.T) {
	t.Parallel()
	withUnknown := append(slices.Clone(role), redisacl.Keyless("FROB"))
	unknown, err := withUnknown.CheckServer(t.Context(), connectWith(t, allRules), "lock")
	if err != nil || !slices.Equal(unknown, []string{"FROB"}) {
		t.Errorf("got %v, %v", unknown, err)
	}
}

func TestPermitsCausesNoDenial(t *testing.T) {
	t.Parallel()
	client := connectWith(t, allRules+" +acl|log")
	if !redisacl.Permits(t.Context(), client, "TIME") || redisacl.Permits(t.Context(), client, "INFO") {
		t.Error("want only TIME to be permitted")
	}
	denials, err := client.ACLLog(t.Context(), 1).Result()
	if err != nil || len(denials) > 0 {
		t.Errorf("the server has logged %v: %v", denials, err)
	}
}

func TestExplainLeavesOtherErrorsAlone(t *testing.T) {
	t.Parallel()
	if err := role.Explain(io.EOF); err.Error() != io.EOF.Error() {
		t.Errorf("got %v", err)
	}
}

package schedule

import (
	"encoding/json"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/brokerops/storeserver"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

type postgresDriver struct{ core.Driver }

func (postgresDriver) StoreServer() storeserver.Server { return postgresServer{} }

type postgresServer struct{ storeserver.Server }

func (postgresServer) Family() string { return "postgres" }

func TestGoAndYAMLProgramsShareTheSchedulesOfAQueueOnPostgres(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		inGo := func(driver core.Driver) *sim.Service {
			cfg := *s.open().Config()
			cfg.Path = ""
			return s.OpenForTest(sim.Program{Config: &cfg, Drivers: map[string]core.Driver{"broker": driver}})
		}
		inYAML := func(family string) *sim.Service {
			return s.open(func(cfg *config.Config) { cfg.Processes[0].Family = family })
		}
		driver := drivertest.NewMemory(drivertest.Shape{}).Open()
		goWorker := inGo(postgresDriver{driver})
		for i, c := range []struct {
			other  *sim.Service
			shares bool
		}{{inYAML("postgres"), true}, {inGo(postgresDriver{driver}), true}, {inYAML("amqp"), false}, {inYAML("redis"), false}, {inGo(driver), false}} {
			for _, pair := range [][2]*sim.Service{{goWorker, c.other}, {c.other, goWorker}} {
				stored, err := parseShard(shardOf(sim.Part[*Feature](pair[0]), pair[0].Config().Processes[0]).String())
				testenv.Must(t, err)
				process, _ := stored.declared(sim.Part[*Feature](pair[1]))
				if (process == "a") != c.shares {
					t.Errorf("case %d: the shard %s has the process %q", i, stored, process)
				}
			}
		}
	})
}

func TestShardsOfOtherBrokersKeepTheirStoredForm(t *testing.T) {
	l := shard{Process: "p", Queue: "q", OnRedis: true}
	encoded, err := json.Marshal(l)
	if err != nil || l.String() != `"p" "q" true` || string(encoded) != `{"process":"p","queue":"q","redis":true}` {
		t.Errorf("got %s and %s, %v", l, encoded, err)
	}
}

package ops_test

import (
	"errors"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/bench"
	"github.com/goconsumer/consumer/internal/ops/describe"
	"github.com/goconsumer/consumer/internal/ops/move"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
)

func TestUnsupportedCommandsNameTheTransport(t *testing.T) {
	cfg := &config.Config{
		Transports: []processes.Endpoint{{Name: "t"}},
		Processes:  []*config.Process{{Spec: processes.Spec{Name: "a", Transport: "t"}}},
	}
	s, err := wiring.Build(cfg, wiring.Options{Drivers: map[string]core.Driver{"t": drivertest.NewMemory(drivertest.Shape{}).Open()}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	_, moveErr := move.Run(t.Context(), s.ForMove(), "a", "b", move.Options{})
	_, diffErr := describe.DiffTopology(t.Context(), s.Connections, "a")
	_, benchErr := bench.Run(t.Context(), s.Roles, "a", bench.Options{Jobs: 1, Samples: 1})
	for command, err := range map[string]error{"move": moveErr, "topology": diffErr, "bench": benchErr} {
		if !errors.Is(err, errors.ErrUnsupported) || err.Error() != "transport t does not support "+command {
			t.Errorf("%s: %v", command, err)
		}
	}
}

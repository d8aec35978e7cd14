package all

import (
	"testing"

	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestEveryFeatureAnswersEveryKindOfChange(t *testing.T) {
	sim.Run(t, func(t *testing.T, w *sim.World) {
		w.AddBroker("broker", drivertest.Republishing())
		w.Config = "tracking: {store: memory}\nstate: {store: memory}\ntransports: {broker: {url: 'memory://broker'}}\n" +
			"processes:\n  p: {transport: broker, queue: q}\n"
		var attached []host.Attachment
		features := Features(databases.Options{})
		for _, attach := range features {
			w.Features = append(w.Features, func(s *host.Service) (host.Attachment, error) {
				a, err := attach(s)
				attached = append(attached, a)
				return a, err
			})
		}
		w.OpenForTest(sim.Program{Role: host.RoleHost})
		if len(attached) != len(features) {
			t.Fatalf("%d of %d features are attached", len(attached), len(features))
		}
		for i, a := range attached {
			if a.Changes == nil {
				t.Errorf("feature %d (%s) does not set Attachment.Changes", i, a.Name)
				continue
			}
			for _, kind := range host.ChangeKinds() {
				answer := a.Changes(kind)
				acts := answer.Check != nil || answer.Prepare != nil || answer.Commit != nil || answer.Search != nil
				if acts == (answer.Unaffected != "") {
					t.Errorf("%s must answer %s either with steps or with the reason why it is unaffected", a.Name, kind)
				}
			}
		}
	})
}

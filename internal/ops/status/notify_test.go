package status_test

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestTheRemedyOfAFailedPostNamesTheKeyAtFault(t *testing.T) {
	for cause, remedy := range map[string]string{
		"the webhook has answered 404":    "correct notify.url",
		"notify.body makes too much text": "correct notify.body",
	} {
		t.Run(remedy, func(t *testing.T) {
			onSite(t, twoProcesses+withState+"notify: {url: 'http://chat.test/'}\n", func(t *testing.T, s *site) {
				store, _, err := s.operator.Stores.FleetStore()
				testenv.Must(t, err)
				testenv.Must(t, status.ReportNotifyError(t.Context(), store, "chat", errors.New(cause), time.Minute))
				s.contains(s.expect("warning notify_failing").Problems[0].Remedy, remedy)
			})
		})
	}
}

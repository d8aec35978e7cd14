package consumer_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/tracking"
)

// A new method is refused unless it is listed here, so none can change something behind a transaction's back.
func TestAClientInATransactionRefusesEveryChangeThatCannotJoinIt(t *testing.T) {
	t.Parallel()
	allowed := strings.Fields(`Publish PublishBatch Cancel SubmitWorkflow
		Job Jobs Counts Logs Subscribe Tracker Wait Failures Overview Stats Status BusiestKeys KeyLimits Schedule Schedules
		Workflow Workflows WaitWorkflow WorkflowSteps`)
	plain, _ := consumertest.NewClient(t)
	client := reflect.ValueOf(plain.WithTx(consumertest.Tx()))
	samples := []any{t.Context(), "orders", 1, time.Now(), tracking.Selection{All: true}, deadletter.Filter{ID: "7"}, map[string]int{}}
	for method, call := range client.Methods() {
		signature := call.Type()
		if signature.NumOut() == 0 || signature.Out(signature.NumOut()-1) != reflect.TypeFor[error]() {
			continue
		}
		var args []reflect.Value
		for parameter := range signature.Ins() {
			arg := reflect.Zero(parameter)
			for _, sample := range samples {
				if reflect.TypeOf(sample).AssignableTo(parameter) {
					arg = reflect.ValueOf(sample)
				}
			}
			args = append(args, arg)
		}
		invoke := call.Call
		if signature.IsVariadic() {
			invoke = call.CallSlice
		}
		results := invoke(args)
		err, _ := reflect.TypeAssert[error](results[len(results)-1])
		isRefused := errors.Is(err, consumer.ErrInvalid) && strings.Contains(err.Error(), "without WithTx")
		if isRefused == slices.Contains(allowed, method.Name) {
			t.Errorf("%s returns %v", method.Name, err)
		}
	}
}

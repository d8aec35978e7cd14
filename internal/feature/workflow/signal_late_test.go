package workflow

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestLateSignals(t *testing.T) {
	onEachStore(t, map[string]func(*flow){
		"a payment after the timeout is told that nothing ships": testLatePayment,
		"so is one that starts a chain or a receipt":             testLatePaymentWithSteps,
		"a payment that a step outside the race needs counts":    testLatePaymentThatIsNeeded,
		"the repeat of a signal that came in time succeeds":      testRepeatAfterAVeto,
		"the guide's reminder vetoes nothing":                    testReminder,
		"the guide's decline does not wait for finance":          testDeclineAtOnce,
		"the guide's refund follows only a charge":               testRefund,
	})
}

var unpaid = []string{"paid signal=0", "day3 signal=60000", "remind <day3 fallback"}

func (f *flow) submitAndRemind(more ...string) {
	f.submit(slices.Concat(unpaid, more)...)
	testenv.Must(f.T, f.w.TimeOut(f.Context(), f.id, "day3"))
	f.succeed("remind")
}

func testLatePayment(f *flow) {
	f.submitAndRemind("ship <paid,day3 first")
	for range 2 {
		late := f.wantLate("paid", approval, model.EndedByTimeout)
		equal(f.T, "race", late.Race, "ship")
		equal(f.T, "the text names the veto", strings.Contains(late.Error(), `"day3"`), true)
		f.want("succeeded: succeeded failed(handled) succeeded skipped")
	}
}

func testLatePaymentWithSteps(f *flow) {
	f.submitAndRemind("receipt <paid", "stock", "pack <paid,stock", "ship <pack,day3 first")
	f.succeed("stock")
	f.wantLate("paid", approval, model.EndedByTimeout)
	f.succeed("receipt", "pack")
	equal(f.T, "ship", f.step("ship").State, model.StepSkipped)
}

func testLatePaymentThatIsNeeded(f *flow) {
	f.submitAndRemind("ship <paid,day3 first", "late <paid,remind")
	f.signal("paid", approval)
	f.want("running: succeeded failed(handled) succeeded skipped queued")
	f.succeed("late")
}

func testRepeatAfterAVeto(f *flow) {
	f.submit(slices.Concat(unpaid, []string{"pack <paid", "ship <pack,day3 first"})...)
	f.signal("paid", approval)
	signalledAt := f.step("paid").SignalledAt
	for now := signalledAt; !now.After(signalledAt.Add(time.Millisecond)); {
		h, err := f.w.Read.header(f.Context(), f.id)
		testenv.Must(f.T, err)
		now = h.Now
	}
	testenv.Must(f.T, f.w.TimeOut(f.Context(), f.id, "day3"))
	f.succeed("remind", "pack")
	equal(f.T, "repeated", f.signal("paid", approval).Repeated, true)
}

func testReminder(f *flow) {
	f.submit("paid signal=0", "day3 signal=60000", "remind <day3 failed", "ship <paid,day3 first")
	testenv.Must(f.T, f.w.TimeOut(f.Context(), f.id, "day3"))
	f.succeed("remind")
	f.signal("paid", approval)
	f.succeed("ship")
	f.want("succeeded: succeeded failed(handled) succeeded succeeded")
}

func testDeclineAtOnce(f *flow) {
	f.submit("legal signal=0", "finance signal=0", "legalNo <legal fallback", "financeNo <finance fallback",
		"sign <legal,finance", "decline <legalNo,financeNo first")
	f.signal("legal", rejection)
	f.succeed("legalNo", "decline")
	equal(f.T, "finance", f.step("finance").State, model.StepAwaiting)
	f.signal("finance", rejection)
	f.succeed("financeNo")
	f.want("succeeded: failed(handled) failed(handled) succeeded succeeded skipped succeeded")
}

func testRefund(f *flow) {
	f.submit("charge", "ship <charge", "refund <ship fallback")
	f.fail("charge")
	f.want("failed: failed skipped skipped")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.succeed("charge")
	f.fail("ship")
	f.succeed("refund")
	f.want("succeeded: succeeded failed(handled) succeeded")
}

func TestARaceThatATimeoutVetoesGetsAWarning(t *testing.T) {
	t.Parallel()
	w, _ := open(t, state.NewMemoryBackend())
	f := &flow{T: t, w: w}
	for graph, warns := range map[string]bool{
		"remind <day3 fallback; ship <paid,day3 first":                   true,
		"remind <day3 fallback; note <day3; ship <paid,note first":       true,
		"remind <day3 failed; ship <paid,day3 first":                     false,
		"remind <paid fallback; ship <paid,day3 first":                   false,
		"remind <paid,day3 fallback; ship <paid,day3 first":              false,
		"remind <day3 fallback; log <remind; ship <paid,day3,log first":  false,
		"remind <day3 fallback; ship <paid; close <ship,day3,remind any": false,
	} {
		var want []string
		if warns {
			want = []string{timeoutWarning("ship", "day3", "remind")}
		}
		equal(t, graph, Warnings(f.parse(strings.Split("paid signal=0; day3 signal=60000; "+graph, "; ")...)), want)
	}
}

package workflow

import (
	"testing"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestRaces(t *testing.T) {
	onEachStore(t, map[string]func(*flow){
		"an early rejection vetoes an early approval":         testEarlyVeto("deputy <quote signal=0", "manager", "deputy"),
		"an early rejection of the later step vetoes too":     testEarlyVeto("deputy <quote signal=0", "deputy", "manager"),
		"an early rejection vetoes an approval that is due":   testEarlyVeto("deputy signal=0", "manager", "deputy"),
		"an early rejection outlasts a failure and a retry":   testVetoThroughARetry,
		"an early rejection outlasts a cancellation":          testVetoThroughACancellation,
		"the rejection of a skipped step vetoes nothing":      testVetoOfASkippedStep,
		"the rejection of an added step vetoes":               testVetoOfAnAddedStep,
		"a parcel that the invoice needs awaits its stock":    testParcelAwaitsStock,
		"a parcel that the invoice needs keeps its delay":     testParcelsKeepTheirDelays,
		"the timeout of a wait that the invoice needs counts": testNeededWaitTimesOut,
		"a reminder's own chain is skipped":                   testRemindersChain,
		"a wait goes on until its second race is decided":     testTwoRaces,
		"one success decides many races":                      testManyRaces,
	})
}

func (f *flow) submitVeto(deputy string) {
	f.submit("quote", "manager <quote signal=0", deputy, "ship <manager,deputy first", "decline <manager,deputy fallback")
}

func testEarlyVeto(deputy, rejecting, approving string) func(*flow) {
	return func(f *flow) {
		f.submitVeto(deputy)
		f.signal(rejecting, rejection)
		f.signal(approving, approval)
		f.succeed("quote")
		equal(f.T, "ship", f.step("ship").State, model.StepSkipped)
		equal(f.T, "decline", f.step("decline").State, model.StepQueued)
	}
}

// startQuoteUnderVeto leaves ship with a successful need, and one that keeps a rejection.
func (f *flow) startQuoteUnderVeto() *Run {
	f.submitVeto("deputy signal=0")
	f.signal("manager", rejection)
	f.signal("deputy", approval)
	return f.start("quote")
}

func testVetoThroughARetry(f *flow) {
	f.end(f.startQuoteUnderVeto(), model.EventDead)
	f.want("failed: failed skipped succeeded skipped skipped")
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.succeed("quote")
	f.want("running: succeeded failed(handled) succeeded skipped queued")
}

func testVetoThroughACancellation(f *flow) {
	quote := f.startQuoteUnderVeto()
	testenv.Must(f.T, f.w.Cancel(f.Context(), f.id, false))
	f.end(quote, model.EventSucceeded)
	testenv.Must(f.T, f.w.Retry(f.Context(), f.id))
	f.want("running: succeeded failed(handled) succeeded skipped queued")
}

func testVetoOfASkippedStep(f *flow) {
	quote := f.startQuoteUnderVeto()
	testenv.Must(f.T, quote.Skip(f.Context(), []string{"manager"}))
	f.end(quote, model.EventSucceeded)
	f.want("running: succeeded skipped succeeded queued skipped")
}

func testVetoOfAnAddedStep(f *flow) {
	f.submit("check", "deputy signal=0", "ship <check,deputy first", "decline <check fallback")
	check := f.start("check")
	testenv.Must(f.T, check.Add(f.Context(), f.parse("review signal=0", "scan")))
	f.end(check, model.EventSucceeded)
	f.signal("review", rejection)
	f.signal("deputy", approval)
	f.succeed("scan")
	f.want("running: succeeded(handled) succeeded skipped queued failed succeeded")
}

var parcels = []string{"one", "stock signal=60000", "two <stock", "mail <one,two first", "invoice <one,two"}

func testParcelAwaitsStock(f *flow) {
	f.submit(parcels...)
	f.succeed("one", "mail")
	f.signal("stock", approval)
	f.succeed("two", "invoice")
	f.want("succeeded: succeeded succeeded succeeded succeeded succeeded")
}

func testParcelsKeepTheirDelays(f *flow) {
	f.submit("one", "two delayed", "three delayed", "mail <one,two,three first", "label <two", "invoice <label,three")
	f.succeed("one", "mail")
	f.want("running: succeeded queued queued succeeded waiting waiting")
}

func testNeededWaitTimesOut(f *flow) {
	f.submit(parcels...)
	testenv.Must(f.T, f.w.TimeOut(f.Context(), f.id, "stock"))
	f.succeed("one", "mail")
	f.want("failed: succeeded failed skipped succeeded skipped")
}

func testRemindersChain(f *flow) {
	f.submit("quote", "approve <quote signal=0", "timer <quote delayed", "go <approve,timer first",
		"sms <timer", "mail <timer,quote", "log <sms,mail", "close <go,log any")
	f.succeed("quote")
	f.signal("approve", approval)
	f.want("running: succeeded succeeded skipped queued skipped skipped skipped waiting")
}

func testTwoRaces(f *flow) {
	f.submit("legal signal=0", "boss signal=0", "finance signal=0", "sign <legal,boss first", "pay <boss,finance first")
	f.signal("legal", approval)
	f.want("running: succeeded awaiting awaiting queued waiting")
	f.signal("finance", approval)
	f.want("running: succeeded skipped succeeded queued queued")
}

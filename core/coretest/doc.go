// Package coretest, for plug-in authors, tests handlers and middleware under crashes and broker errors. Applications
// use package consumertest.
//
// Run passes one job through a real engine, including middleware, timeouts, retries and
// dead-lettering. It uses an in-memory broker and virtual time, so five attempts over ten minutes
// take milliseconds and every delay in the trace is exact.
//
//	func TestShipmentIsRetriedWhileTheCarrierIsDown(t *testing.T) {
//		reg := core.NewRegistry()
//		shipping.Register(reg, carrierThatFails(2))
//		job, _ := core.NewJob("order.ship", shipping.Order{ID: 10001})
//
//		trace := coretest.Run(t, reg, job, coretest.Config{})
//
//		if trace.Outcome != core.OutcomeSuccess || len(trace.Attempts) != 3 {
//			t.Errorf("ended as %s after %d runs:\n%s", trace.Outcome, len(trace.Attempts), trace)
//		}
//	}
//
// Config.Faults and Config.CrashIn inject broker errors, lost replies and crashes after the
// handler has returned. Use them to test idempotency.
//
// The handler runs in a testing/synctest bubble. It may sleep and use timers, but may wait only on
// channels created inside the bubble. Network calls work and do not advance the clock.
package coretest

package jobrecord

// ReasonDuplicate marks a publish that completed without running, because an earlier
// publish of the same job had succeeded.
const ReasonDuplicate = "duplicate"

// inheritResult gives a duplicate the result of the publish that did the work, whichever of
// their updates arrives first.
func (e *Edit) inheritResult(u *Update, current bool) {
	if !current && u.Result != nil {
		e.EarlierResult = u.Result
	}
	if e.Reason == ReasonDuplicate {
		if u.Result != nil {
			e.Result = u.Result
		} else if e.Result == nil {
			e.Result = e.EarlierResult
		}
	}
}

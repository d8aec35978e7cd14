package fault

// Points of an operator's change, in the order in which a batch of jobs passes them.
const (
	ChangeChecked   Point = "change.checked"   // the features have had their chance to refuse
	ChangePrepared  Point = "change.prepared"  // the features are ready, the broker is unchanged
	ChangeActed     Point = "change.acted"     // the broker has confirmed, no feature knows it
	ChangeCommitted Point = "change.committed" // the features have followed
)

func changePoints() []Point {
	return []Point{ChangeChecked, ChangePrepared, ChangeActed, ChangeCommitted}
}

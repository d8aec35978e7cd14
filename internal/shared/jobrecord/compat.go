package jobrecord

// deriveExtension completes a record that has only the base layout, where a cancellation
// covers all lower revisions.
func (r *Record) deriveExtension() {
	r.Floor = r.CancelBelow
	r.PrunedBelow = r.Revision
	foreign := r.Revision%1000 == 0 || undated(r.Revision) // createdAt has no microseconds
	r.Publishes = []Publish{{
		Identity: Identity{Revision: r.Revision, Tag: UnknownTag, Foreign: foreign},
		Current:  true, Finished: r.State.Finished() || r.Removed, RunAt: r.RunAt,
	}}
}

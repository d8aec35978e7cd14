package workflow

// This file guesses which steps the rules will need, so that they share round trips. A wrong guess changes no result.

const (
	// maxRoundTrips is the number of unforeseen reads that use up a budget. It keeps a call short
	// when the steps of a large graph are linked in no order.
	maxRoundTrips = 100
	// The rules count as going through the steps in order if they have used minStreak of the nearSteps
	// on one side of a step. Reading that step then brings up to maxReadAhead more.
	minStreak, nearSteps, maxReadAhead = 2, 6, 128
	// A call follows at most maxFollowed links, and announces followedNeeds of the needs of each step on the way.
	maxFollowed, followedNeeds = 1000, 4
)

// announce has a range of steps read with the next round trip.
func (c *change) announce(run string, first, last int) {
	for index := max(first, 0); index <= last; index++ {
		r := ref{run: run, index: index}
		if !c.isAnnounced(r) {
			c.announced[r] = c.roundTrips
			stepRows.Load(c.tx, stepRow{Run: run, Step: index})
		}
	}
}

func (c *change) isAnnounced(r ref) bool {
	_, ok := c.announced[r]
	return ok
}

func (c *change) countRoundTrip() {
	c.roundTrips++
	if c.roundTrips >= maxRoundTrips {
		c.budget = min(c.budget, 0)
	}
}

// announceAround reads further ahead each time that the rules arrive from the steps just before or after.
func (w *openWorkflow) announceAround(index int) {
	var before, after int // steps nearby that they have used
	for distance := 1; distance <= nearSteps; distance++ {
		if w.nodes[index-distance] != nil {
			before++
		}
		if w.nodes[index+distance] != nil {
			after++
		}
	}
	first, last := index, index+1
	switch {
	case before >= minStreak:
		last, w.readAhead = index+w.readAhead, min(2*w.readAhead, maxReadAhead)
	case after >= minStreak:
		first, w.readAhead = index-w.readAhead, min(2*w.readAhead, maxReadAhead)
	}
	w.announce(w.Run, first, min(last, w.Steps))
}

// follow announces a step on the work stack or in a list of waiters, and later the steps that it leads to.
func (c *change) follow(run string, index int) {
	if index <= 0 || c.hops == maxFollowed {
		return
	}
	c.hops++
	c.announce(run, index, index)
	c.followed = append(c.followed, ref{run: run, index: index})
}

// followLinks makes one hop in every list, so that the next round trip serves them all.
func (c *change) followLinks() {
	followed := c.followed
	c.followed = nil
	for _, r := range followed {
		if c.announced[r] == c.roundTrips { // it has not arrived
			c.followed = append(c.followed, r)
			continue
		}
		s, _ := stepRows.Get(c.tx, blankStep(r.run, r.index))
		c.follow(r.run, s.NextStep)
		if s.State == jobWaiting {
			c.announceNeeds(&s)
		} else {
			c.follow(r.run, s.FirstWaiter)
		}
	}
}

func (c *change) announceNeeds(s *stepRow) {
	announced := 0
	for index := range indexesOf(s.Needs[min(s.CursorOffset, len(s.Needs)):]) {
		c.announce(s.Run, index, index)
		announced++
		if announced == followedNeeds {
			return
		}
	}
}

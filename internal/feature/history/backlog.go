package history

// Backlog holds the highest counts that were sampled during a step. A nil number is unknown.
type Backlog struct {
	Ready       *int64 `json:"ready" doc:"Highest sample of the step. Null without a sample, or with a type filter."`
	Running     *int64 `json:"in_flight" doc:"Jobs that workers hold, as in /stats."`
	Delayed     *int64 `json:"delayed" doc:"Includes retrying jobs."`
	DeadLetters *int64 `json:"dead_letters" doc:"Stored dead letters."`
}

// counts lists the fields by their stored positions.
func (b *Backlog) counts() []**int64 {
	return []**int64{&b.Ready, &b.Running, &b.Delayed, &b.DeadLetters}
}

func (b *Backlog) encode() string {
	var text []byte
	for i, n := range b.counts() {
		if *n != nil {
			text = appendPair(text, i, float64(**n))
		}
	}
	return string(text)
}

// addEncoded adds the backlog of another process.
func (b *Backlog) addEncoded(text string) {
	counts := b.counts()
	eachPair(text, len(counts), func(position int, n float64) {
		if *counts[position] == nil {
			*counts[position] = new(int64)
		}
		**counts[position] += int64(n)
	})
}

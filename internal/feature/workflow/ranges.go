package workflow

import (
	"iter"
	"strconv"
	"strings"
)

// indexRanges is a set of step indexes, written as "1-3,7-7,".
type indexRanges string

// formatRanges takes ascending, distinct indexes.
func formatRanges(indexes []int) indexRanges {
	var text []byte
	for i := 0; i < len(indexes); i++ {
		text = append(strconv.AppendInt(text, int64(indexes[i]), 10), '-')
		for i+1 < len(indexes) && indexes[i+1] == indexes[i]+1 {
			i++
		}
		text = append(strconv.AppendInt(text, int64(indexes[i]), 10), ',')
	}
	return indexRanges(text)
}

func indexesOf(ranges indexRanges) iter.Seq[int] {
	return func(yield func(int) bool) {
		for part := range strings.SplitSeq(string(ranges), ",") {
			first, last, _ := strings.Cut(part, "-")
			for i, end := max(number(first), 1), min(number(last), MaxSteps); i <= end; i++ {
				if !yield(i) {
					return
				}
			}
		}
	}
}

func (r indexRanges) contains(index int) bool {
	for part := range strings.SplitSeq(string(r), ",") {
		first, last, _ := strings.Cut(part, "-")
		if number(first) <= index && index <= number(last) {
			return true
		}
	}
	return false
}

package celery

import "strconv"

// priorityLists names the lists in which Celery keeps the priorities of a queue on Redis.
type priorityLists struct {
	steps     []int
	separator string
}

func defaultLists() priorityLists {
	return priorityLists{steps: []int{0, 3, 6, 9}, separator: "\x06\x16"}
}

// LowerQueues implements core.QueueSplitter. The list of step 0 is the queue itself.
func (l priorityLists) LowerQueues(queue string) []string {
	var names []string
	for _, step := range l.steps {
		if step != 0 {
			names = append(names, queue+l.separator+strconv.Itoa(step))
		}
	}
	return names
}

package redisstore

// commitScript numbers new records itself, which saves a round trip and keeps the numbers in the
// order of the writes. This file tells it which arguments need those numbers.

// createdRecord is a new record of a batch.
type createdRecord struct {
	change int // its position in the batch
	seqAt  int // see recordstore.Row
}

// pending is an argument that needs the sequence number of a new record. The script completes it.
type pending struct {
	// command names the command of the script that completes the argument.
	command string
	// value has the record's ordinal in place of its sequence number.
	value any
}

// argument returns a value that contains r.number, for a command of the script that completes it.
func (r *row) argument(command string, value any) any {
	if r.IsNew() {
		return &pending{command, value}
	}
	return value
}

// addNumbering puts the commands that complete the arguments before all others. entries has the
// position of each change's entry in args.
func (c *commit) addNumbering(created []createdRecord, entries []int) {
	if len(created) == 0 {
		return
	}
	var scores, members []any
	for i, arg := range c.args {
		p, isPending := arg.(*pending)
		switch {
		case !isPending:
			continue
		case p.command == "SCORES":
			scores = append(scores, i+1)
		default:
			members = append(members, i+1)
		}
		c.args[i] = p.value
	}
	positions := make([]any, 0, 2*len(created))
	for _, r := range created {
		positions = append(positions, entries[r.change]+1, r.seqAt)
	}
	writes := c.commands
	c.commands = nil
	c.add("NUMBER", keyCounters, positions...)
	c.add("SCORES", keyCounters, scores...)
	c.add("MEMBERS", keyCounters, members...)
	c.commands = append(c.commands, writes...)
}

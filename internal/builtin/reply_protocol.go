package builtin

import (
	"bytes"
	"encoding/json"
	"math"
)

// protocolMembers are the members of a line that only resident workers send.
type protocolMembers struct {
	tagged      bool // has the member consumerProtocol
	protocol    int
	concurrency int
	attempts    int
	pid         int
	heartbeatMs int
	leaseMs     int
	cancels     bool
	stopSignal  bool

	run      int64
	index    int // position of a job in a bulk call
	hasIndex bool

	results    []byte // nil if too large
	hasResults bool
	split      bool

	output    string
	hasOutput bool

	retireReason string
	retires      bool

	pause       []string
	hasPause    bool
	hostRequest string
}

func (m *protocolMembers) setProtocolMember(name, value []byte, truncated bool) {
	switch string(name) {
	case `"consumerprotocol"`:
		m.tagged = true
		m.protocol = intOf(value)
	case `"attempts"`:
		m.attempts = intOf(value)
	case `"concurrency"`:
		m.concurrency = intOf(value)
	case `"pid"`:
		m.pid = intOf(value)
	case `"heartbeatms"`:
		m.heartbeatMs = intOf(value)
	case `"leasems"`:
		m.leaseMs = intOf(value)
	case `"cancel"`:
		m.cancels = string(value) == "true"
	case `"stopsignal"`:
		m.stopSignal = string(value) == "true"
	case `"pause"`:
		var names []string
		err := json.Unmarshal(value, &names)
		m.pause = names
		m.hasPause = err == nil
	case `"host"`:
		m.hostRequest = stringOf(value, truncated)
	case `"run"`:
		m.run = int64(numberOf(value))
	case `"index"`:
		m.index = intOf(value)
		m.hasIndex = string(value) != "null"
	case `"results"`:
		m.hasResults = string(value) != "null"
		if !truncated {
			m.results = bytes.Clone(value)
		}
	case `"split"`:
		m.split = string(value) == "true"
	case `"output"`:
		m.output = stringOf(value, truncated)
		m.hasOutput = m.output != ""
	case `"retire"`:
		m.retireReason = stringOf(value, truncated)
		m.retires = bytes.HasPrefix(value, []byte(`"`))
	}
}

func intOf(value []byte) int { return int(min(max(numberOf(value), -1), math.MaxInt32)) }

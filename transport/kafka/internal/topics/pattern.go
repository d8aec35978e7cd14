package topics

import (
	"regexp/syntax"
	"strings"
)

const nameCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_"

// NoTopic is the pattern of a process that is to read only its retries and delayed jobs. Status advises it for a move of those.
const NoTopic = "_"

// CanMatch reports whether a valid expression can match the name of a job topic. That has only nameCharacters, and does
// not start with an underscore.
func CanMatch(expression string) bool {
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return false
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return false
	}
	seen := map[matchState]bool{}
	for pending := []matchState{{at: uint32(program.Start)}}; len(pending) > 0; pending = pending[1:] {
		s := pending[0]
		step := &program.Inst[s.at]
		if step.Op == syntax.InstMatch && s.hasStarted {
			return true
		}
		if !seen[s] {
			seen[s] = true
			pending = append(pending, s.next(step)...)
		}
	}
	return false
}

// matchState is a position in the program of an expression.
type matchState struct {
	at uint32
	// hasStarted is set after the first character, and hasEnded after a $.
	hasStarted, hasEnded bool
}

// next returns the states that some name leads to. It takes a word boundary for satisfied.
func (s matchState) next(step *syntax.Inst) []matchState {
	s.at = step.Out
	switch step.Op {
	case syntax.InstAlt, syntax.InstAltMatch:
		other := s
		other.at = step.Arg
		return []matchState{s, other}
	case syntax.InstCapture, syntax.InstNop:
		return []matchState{s}
	case syntax.InstEmptyWidth:
		anchor := syntax.EmptyOp(step.Arg)
		s.hasEnded = s.hasEnded || anchor&(syntax.EmptyEndLine|syntax.EmptyEndText) != 0
		if !s.hasStarted || anchor&(syntax.EmptyBeginLine|syntax.EmptyBeginText) == 0 {
			return []matchState{s}
		}
	case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
		allowed := nameCharacters
		if !s.hasStarted {
			allowed = strings.TrimSuffix(allowed, "_")
		}
		s.hasStarted = true
		if !s.hasEnded && strings.ContainsFunc(allowed, step.MatchRune) {
			return []matchState{s}
		}
	}
	return nil
}

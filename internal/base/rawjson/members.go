package rawjson

import "encoding/json"

// MemberMap returns the members of a JSON object, or nil if text is not one. The last duplicate
// key wins. Unlike encoding/json, it has no nesting limit.
func MemberMap(text []byte) map[string]json.RawMessage {
	start := SkipSpace(text, 0)
	if start == len(text) || text[start] != '{' {
		return nil
	}
	members := map[string]json.RawMessage{}
	o := OpenObject(text, start)
	var m Member
	for o.Next(&m) {
		members[string(m.Name(text))] = m.Value.Of(text)
	}
	if end, ok := o.End(); !ok || SkipSpace(text, end) != len(text) {
		return nil
	}
	return members
}

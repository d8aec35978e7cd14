package jobmatch

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// Limits of a list of conditions.
const (
	maxConditions = 16
	maxWhereBytes = 4 << 10
)

// Condition is true for the jobs in which a field has a value.
type Condition struct {
	Field
	value      string
	number     string // the canonical form of value, if that is a number
	onlyString bool   // the value was in quotes
}

var (
	nextCondition = regexp.MustCompile(`\s\S*=`)
	gluedFields   = regexp.MustCompile(`(?:payload|meta)\.\S+=`)
)

// ParseWhere reads conditions that spaces separate, such as `payload.orderId=4711 meta.tenant="Acme Inc"`.
// The last value needs no quotes for its spaces. It refuses what is probably another syntax, because
// such a condition would match no job without saying why.
func ParseWhere(text string) ([]Condition, error) {
	if len(text) > maxWhereBytes {
		return nil, fmt.Errorf("the conditions have more than %d bytes", maxWhereBytes)
	}
	var conditions []Condition
	for rest := strings.TrimSpace(text); rest != "" || conditions == nil; {
		name, value, found := strings.Cut(rest, "=")
		name = strings.TrimSpace(name)
		switch {
		case !found:
			return nil, fmt.Errorf("%q is not a condition like payload.orderId=4711", rest)
		case strings.TrimRight(name, "!<>~") != name || strings.HasPrefix(value, "="):
			return nil, fmt.Errorf("%q has another operator than =", rest)
		case len(conditions) == maxConditions:
			return nil, fmt.Errorf("there are more than %d conditions", maxConditions)
		}
		field, err := ParseField(name)
		if err != nil {
			return nil, err
		}
		condition := Condition{Field: field}
		rest, err = condition.readValue(strings.TrimSpace(value))
		if err != nil {
			return nil, fmt.Errorf("the value of %q %w", name, err)
		}
		conditions = append(conditions, condition)
	}
	return conditions, nil
}

// readValue reads the value that starts text, and returns the conditions that follow.
func (c *Condition) readValue(text string) (rest string, err error) {
	if strings.HasPrefix(text, `"`) {
		end, ok := rawjson.ScanValue([]byte(text), 0)
		if !ok {
			return "", errors.New("starts with a quote but is not a JSON string")
		}
		c.value = rawjson.Unquote([]byte(text[:end]))
		c.onlyString = true
		return strings.TrimSpace(text[end:]), nil
	}
	if nextCondition.MatchString(text) {
		end := strings.IndexFunc(text, unicode.IsSpace)
		text, rest = text[:end], strings.TrimSpace(text[end:])
	}
	switch {
	case text == "":
		return "", errors.New(`is empty; write "" for an empty string`)
	case text[0] == '\'':
		return "", errors.New("is in single quotes; use double quotes or none")
	case gluedFields.MatchString(text) || (rest != "" && strings.HasSuffix(text, ",")):
		return "", errors.New("runs into the next condition; separate conditions by spaces, or put the value in double quotes")
	}
	c.value = text
	c.number = canonicalNumber(text)
	return rest, nil
}

// JoinWhere checks the values of a repeated flag or parameter, and returns them as one text for
// ParseWhere. That is empty only if there are none.
func JoinWhere(texts []string) (string, error) {
	if len(texts) == 0 {
		return "", nil
	}
	var parts []string
	for _, text := range texts {
		conditions, err := ParseWhere(text)
		if err != nil {
			return "", err
		}
		for _, c := range conditions {
			parts = append(parts, c.String())
		}
	}
	joined := strings.Join(parts, " ")
	// Parsing checks that the joined conditions are within the limits.
	_, err := ParseWhere(joined)
	return joined, err
}

// String returns the condition in a form that other conditions may follow.
func (c Condition) String() string {
	isWord := !strings.ContainsFunc(c.value, unicode.IsSpace) && !strings.ContainsAny(c.value, "=,")
	if isWord && !c.onlyString {
		return c.Name + "=" + c.value
	}
	return string(rawjson.AppendString([]byte(c.Name+"="), c.value))
}

// Holds reports whether a job with this payload and meta meets the condition.
func (c Condition) Holds(payload, meta []byte) bool {
	value := c.Value(payload, meta)
	switch {
	case !isScalar(value):
		return false
	case value[0] == '"':
		return rawjson.Unquote(value) == c.value
	case c.onlyString:
		return false
	}
	return string(value) == c.value || (c.number != "" && canonicalNumber(string(value)) == c.number)
}

// Key is the Field.KeyIn of every job that meets the condition.
func (c Condition) Key() string { return keyOf(c.value) }

// AllHold reports whether a job with this payload and meta meets every condition.
func AllHold(conditions []Condition, payload, meta []byte) bool {
	return !slices.ContainsFunc(conditions, func(c Condition) bool { return !c.Holds(payload, meta) })
}

package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// variablePattern splits the inside of ${...} into name, colon, operator and argument.
var variablePattern = regexp.MustCompile(`(?s)^([A-Za-z_][A-Za-z0-9_]*)(?:(:?)([-?])(.*))?$`)

// expand replaces variables and then reads file:/path, which may itself come from a
// variable. Errors name the variable or the path, never the content.
func (in inputs) expand(text string) (string, error) {
	text, err := in.expandVariables(text)
	if err != nil || !strings.HasPrefix(text, "file:/") {
		return text, err
	}
	body, err := in.readFile(strings.TrimPrefix(text, "file:"))
	if err != nil {
		return "", fmt.Errorf("can't be read: %w", err)
	}
	return strings.TrimRight(string(body), "\r\n"), nil
}

func (in inputs) expandVariables(text string) (string, error) {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, "${")
		out.WriteString(before)
		if !found {
			return out.String(), nil
		}
		if strings.HasSuffix(before, "$") { // $${ is a literal ${
			out.WriteString("{")
			text = after
			continue
		}
		expression, rest, closed := strings.Cut(after, "}")
		if !closed {
			return "", errors.New("has a ${ without its }; write $${ for a plain one")
		}
		if strings.Contains(expression, "${") {
			return "", errors.New("has a ${ inside another one, which does not expand; give it a plain default")
		}
		value, err := in.variable(expression)
		if err != nil {
			return "", err
		}
		out.WriteString(value)
		text = rest
	}
}

// variable resolves VAR, VAR-default and VAR?message. As in a shell, a colon before
// the operator treats an empty variable as unset.
func (in inputs) variable(expression string) (string, error) {
	match := variablePattern.FindStringSubmatch(expression)
	if match == nil {
		return "", errors.New("has a ${…} that is neither ${VAR} nor ${VAR:-default}; write $${ for a plain ${")
	}
	name, colon, operator, argument := match[1], match[2], match[3], match[4]
	value, set := in.lookupEnv(name)
	switch {
	case set && (value != "" || colon == ""):
		return value, nil
	case operator == "-":
		return argument, nil
	case argument != "":
		return "", fmt.Errorf("needs the environment variable %s: %s", name, argument)
	}
	return "", fmt.Errorf("needs the environment variable %s, which is not set; set it or write ${%s:-default}", name, name)
}

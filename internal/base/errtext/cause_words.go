package errtext

import (
	"regexp"
	"strings"
	"unicode"
)

// technicalTerm matches names that have digits and are not values.
var technicalTerm = regexp.MustCompile(`^(?:(?i:[*]?(?:u?int|float|complex)(?:8|16|32|64|128)|utf-?(?:8|16|32)(?:mb4)?|base(?:32|64)|sha-?(?:1|256|512)|` +
	`md5|x509|s3|ec2|oauth2|ipv[46]|(?:tcp|udp)[46]|http/?[123](?:\.[01])?)|ORA-\d{5}|E11000|` +
	`[a-z]+\d(?:\.[a-z_]+)*\.[A-Z][A-Za-z]+)$`) // psycopg2.errors.UniqueViolation

// isValue reports whether a word is likely to differ between errors of one kind.
func isValue(word string) bool {
	switch word {
	case "Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun",
		"Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec":
		return true
	}
	if strings.ContainsAny(word, "0123456789") {
		return isDigit(word[0]) || !technicalTerm.MatchString(word)
	}
	isAbsolute := len(word) > 1 && word[0] == '/'
	isPath := isAbsolute || strings.HasPrefix(word, "./") || strings.Contains(word, `:\`)
	return isPath || strings.Contains(word, "://") || strings.IndexByte(word, '@') > 0 || isPrefixedID(word)
}

// isPrefixedID recognises a random id that happens to have no digit, such as cus_NffrFeUfNVHibq.
func isPrefixedID(word string) bool {
	i := strings.LastIndexByte(word, '_')
	if i < 0 || len(word)-i <= 10 {
		return false
	}
	var upper, lower int
	for _, r := range word[i+1:] {
		switch {
		case unicode.IsUpper(r):
			upper++
		case unicode.IsLower(r):
			lower++
		default:
			return false
		}
	}
	return upper >= 3 && lower > 0
}

// isCode reports whether a word with digits is a status or error code, judging by the words
// before it (latest first) and the text after it.
func isCode(word string, previous [2]string, rest string) bool {
	digits := strings.TrimPrefix(word, "-")
	isShort := len(digits) <= 4 && strings.Trim(digits, "0123456789") == ""
	switch previous[0] {
	case "sqlstate":
		return len(word) == 5
	case "status", "statuscode", "status_code", "errno", "error", "signal", "exit":
		return isShort
	case "code":
		// The word before it rules out a postal code or a coupon code.
		switch previous[1] {
		case "", Placeholder, "status", "exit", "error", "response", "return", "http", "with":
			return isShort
		}
		return isStatus(word)
	case "", "http", "http/1.0", "http/1.1", "http/2", "smtp", "response", "returned", "responded":
		return isStatus(word) || (strings.HasPrefix(previous[0], "http") && isShort)
	}
	return len(word) == 3 && startsWithStatus(word+rest[:min(len(rest), 16)])
}

func isStatus(word string) bool {
	return len(word) == 3 && (word[0] == '4' || word[0] == '5') && isDigit(word[1]) && isDigit(word[2])
}

// startsWithStatus recognises an HTTP error status by the first word of its reason phrase.
func startsWithStatus(text string) bool {
	code, rest, _ := strings.Cut(text, " ")
	if !isStatus(code) || rest == "" {
		return false
	}
	switch firstWord(rest) {
	case "Bad", "Unauthorized", "Payment", "Forbidden", "Not", "Method", "Request", "Conflict", "Gone", "Precondition", "Payload",
		"Content", "Unsupported", "Unprocessable", "Locked", "Too", "Internal", "Service", "Gateway", "Client", "Server":
		return true
	}
	return false
}

// introducesName reports whether a quoted text after this word names a part of a program or schema.
func introducesName(word string) bool {
	switch word {
	case "argument", "attribute", "class", "column", "constraint", "field", "function", "index", "key", "keyerror", "method",
		"module", "named", "property", "reading", "relation", "setting", "table", "type", "variable":
		return true
	}
	return false
}

// introducesMessage reports whether a quoted text after this word is an error message or code.
func introducesMessage(word string) bool {
	return word == "error" || word == "message" || word == "reason" || word == "status"
}

// isMessageMember reports whether a member of a JSON error holds its message, as in RFC 9457, OAuth and FastAPI.
// Outside JSON, these words may introduce any value.
func isMessageMember(name string) bool {
	return name == "detail" || name == "title" || name == "msg" || name == "error_description" || name == "errors"
}

func isIdentifier(text string) bool {
	return text != "" && len(text) <= 100 && !strings.ContainsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !strings.ContainsRune(`_.\$`, r)
	})
}

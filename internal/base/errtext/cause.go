package errtext

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Placeholder stands for a value in a cause. There is one for all kinds of values, because
// one id can look like a number and the next one like a word.
const Placeholder = "<*>"

const (
	// maxCauseInput is the number of bytes of an error that tracking keeps. A record and its longer dead letter thus get the
	// same cause.
	maxCauseInput = 2 << 10
	maxCauseRunes = 300
	causeIDBytes  = 6
)

// mysqlTuple is how Python's MySQL drivers print an error. Its code and message are no values.
var mysqlTuple = regexp.MustCompile(`\((\d{4}), ["'](.*)["']\)$`)

// closingTag matches the name in an HTML tag such as </h1>, which looks like a path.
var closingTag = regexp.MustCompile(`^/[a-z]+[1-6]?$`)

// Cause returns what the errors of one kind have in common, as one line of at most 300 characters.
// Stack frames and SQL statements are dropped. Numbers, ids, addresses, paths, times and quoted values become
// [Placeholder]. Status codes, SQL states and the names of fields and tables stay.
func Cause(text string) string {
	text = Cut(text, maxCauseInput)
	if strings.Contains(text, "\n") || strings.Contains(text, "SQL: ") {
		text, _, _ = strings.Cut(text, "\ngoroutine ")
		text = Summary(text, maxCauseInput)
	}
	if strings.HasSuffix(text, ")") {
		text = mysqlTuple.ReplaceAllString(text, "error $1: $2")
	}
	n := normalizer{out: make([]byte, 0, len(text))}
	n.text(text)
	return CutRunes(strings.TrimSpace(string(n.out)), maxCauseRunes)
}

// CauseID identifies the failures that have the same job type and [Cause].
func CauseID(jobType, text string) string {
	sum := sha256.Sum256([]byte(jobType + "\x00" + Cause(text)))
	return hex.EncodeToString(sum[:causeIDBytes])
}

// IsCauseID reports whether id has the form of a [CauseID].
func IsCauseID(id string) bool {
	return len(id) == 2*causeIDBytes && strings.Trim(id, "0123456789abcdef") == ""
}

// normalizer writes a cause.
type normalizer struct {
	out      []byte
	valueEnd int       // length of out after its latest placeholder; 0 = none
	previous [2]string // the latest word and the one before it, in lower case
}

func (n *normalizer) text(text string) {
	var unclosed string // quote characters that have no partner, so that each is searched once
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		switch {
		case isBlank(r):
			if len(n.out) > 0 && n.out[len(n.out)-1] != ' ' {
				n.out = append(n.out, ' ')
			}
		case isQuote(r) && !strings.ContainsRune(unclosed, r) && opensQuote(text[:i]):
			if end := closingQuote(text[i:]); end > 0 {
				size = end + 1
				n.quoted(text[i:i+size], text[i+size:])
				break
			}
			if strings.HasSuffix(text, Ellipsis) { // The closing mark was cut off.
				n.quoted(text[i:]+string(r), "")
				return
			}
			unclosed += string(r)
			n.out = append(n.out, text[i])
		default:
			size = n.token(text[i:], size)
		}
		i += size
	}
}

// token writes the word or the punctuation mark that starts text, and returns its length.
func (n *normalizer) token(text string, firstSize int) int {
	if size := bracketedValue(text); size > 0 {
		n.value()
		return size
	}
	word := firstWord(text)
	isClosingTag := bytes.HasSuffix(n.out, []byte("<")) && strings.HasPrefix(text[len(word):], ">") && closingTag.MatchString(word)
	switch {
	case isClosingTag:
		n.out = append(n.out, word...)
	case word == "":
		n.out = append(n.out, text[:firstSize]...)
		return firstSize
	case isValue(word) && !isCode(word, n.previous, text[len(word):]):
		n.value()
	default:
		n.out = append(n.out, word...)
		n.previous = [2]string{strings.ToLower(word), n.previous[0]}
	}
	return len(word)
}

// value writes a placeholder. A list of values becomes one, whatever its length.
func (n *normalizer) value() {
	if n.valueEnd > 0 && strings.Trim(string(n.out[n.valueEnd:]), " ,->") == "" {
		n.out = n.out[:n.valueEnd]
		return
	}
	n.out = append(n.out, Placeholder...)
	n.valueEnd = len(n.out)
	n.previous = [2]string{Placeholder}
}

// quoted writes a text in quotes, which is a value unless it is a name or a nested message.
func (n *normalizer) quoted(text, rest string) {
	content := text[1 : len(text)-1]
	before := strings.TrimRight(string(n.out[max(len(n.out)-2, 0):]), " ")
	isKey := strings.HasPrefix(rest, ":") && (strings.HasSuffix(before, "{") || strings.HasSuffix(before, ","))
	isName := isKey || introducesName(n.previous[0]) || strings.HasPrefix(rest, " object") || strings.HasPrefix(rest, " is not defined")
	followsMember := bytes.HasSuffix(bytes.TrimRight(n.out, ": ["), []byte(`"`))
	isMessage := introducesMessage(n.previous[0]) || (followsMember && isMessageMember(n.previous[0]))
	if !isMessage && (!isName || !isIdentifier(content)) && !startsWithStatus(content) {
		n.value()
		return
	}
	if first, _ := utf8.DecodeRuneInString(content); standsAlone(first) {
		// Chinese text does not count as words, so "message" would also introduce the quoted values in it.
		n.previous = [2]string{}
	}
	n.out = append(n.out, text[0])
	n.text(strings.ReplaceAll(content, `\"`, `"`))
	n.out = append(n.out, text[0])
}

func isBlank(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
func isQuote(r rune) bool { return r == '"' || r == '\'' || r == '`' }

// standsAlone is true for punctuation and for the scripts that have no spaces between words.
func standsAlone(r rune) bool {
	return unicode.In(r, unicode.P, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai)
}

func isAlphanumeric(c byte) bool { return isDigit(c) || ('a' <= c|0x20 && c|0x20 <= 'z') }
func isDigit(c byte) bool        { return '0' <= c && c <= '9' }

// opensQuote tells a quotation mark from an apostrophe by the text before it.
func opensQuote(before string) bool {
	return before == "" || !isAlphanumeric(before[len(before)-1]) || strings.HasSuffix(before, " b") // Python's bytes
}

// closingQuote returns the index of the quotation mark that matches text[0], or 0.
func closingQuote(text string) int {
	for i := 1; i < len(text); i++ {
		if text[i] == '\\' {
			i++
		} else if text[i] == text[0] && (i+1 == len(text) || !isAlphanumeric(text[i+1])) {
			return i
		}
	}
	return 0
}

// bracketedValue returns the length of the value that starts text, or 0. It knows IPv6 addresses
// with a port, the "=(value)" of PostgreSQL's constraint errors, and a value that is masked already.
func bracketedValue(text string) int {
	// A number in JSON takes its colon with it, so its mask does too.
	if rest, isMasked := strings.CutPrefix(strings.TrimPrefix(text, ":"), Placeholder); isMasked {
		return len(text) - len(rest)
	}
	if rest, ok := strings.CutPrefix(text, "["); ok {
		rest, ok = strings.CutPrefix(strings.TrimLeft(rest, "0123456789abcdef:."), "]:")
		if ok && rest != "" && isDigit(rest[0]) {
			return len(text) - len(strings.TrimLeft(rest, "0123456789"))
		}
	}
	if strings.HasPrefix(text, "=(") {
		return strings.IndexByte(text, ')') + 1
	}
	return 0
}

// firstWord returns the word that starts text, without the punctuation that ends a clause.
func firstWord(text string) string {
	if strings.ContainsRune(".:!?-", rune(text[0])) && (len(text) == 1 || (!isAlphanumeric(text[1]) && text[1] != '/')) {
		return ""
	}
	until := func(delimiters string) string {
		end := strings.IndexFunc(text, func(r rune) bool {
			return isBlank(r) || isQuote(r) || strings.ContainsRune(delimiters, r) || (r > unicode.MaxLatin1 && standsAlone(r))
		})
		if end < 0 {
			return text
		}
		return text[:end]
	}
	word := until("()[]{}<>,;=|")
	if strings.Contains(word, "://") {
		word = strings.TrimRight(until("<>"), ")]},;")
	}
	return strings.TrimRight(word, ".:!?-")
}

package schedule

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"
)

func parseCron(text string) (*cron.SpecSchedule, error) {
	if strings.Contains(text, "TZ=") {
		return nil, errors.New("set the zone with timezone")
	}
	if spelling, ok := fromAWS(text); ok {
		return nil, fmt.Errorf("this is AWS syntax, whose sixth field is the year: write %q", spelling)
	}
	fields, err := reduceSteps(strings.Fields(text))
	if err != nil {
		return nil, err
	}
	parsed, err := parseFields(fields)
	if err != nil {
		return nil, explainFields(fields)
	}
	spec, ok := parsed.(*cron.SpecSchedule)
	if !ok {
		return nil, errors.New("names no time of day: set an interval with every")
	}
	spec.Location = time.UTC
	spec.MaxSearchYears = 40 // a fifth Monday in February can be that far away
	if spec.Second == 0 || spec.Minute == 0 || spec.Hour == 0 || spec.Next(time.Now().UTC()).IsZero() {
		return nil, errors.New("matches no date")
	}
	return spec, nil
}

func parseFields(fields []string) (cron.Schedule, error) {
	const syntax = cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor | cron.DowOrDom | cron.Extended
	return cron.MustNewParser(syntax).Parse(strings.Join(fields, " "))
}

var awsWeekday = regexp.MustCompile(`(^|[,-])[1-7]`)

// fromAWS translates an EventBridge expression, without its year. Such an expression has a ?
// in one of its day fields, which are the hour and the month when the first field is the second.
func fromAWS(text string) (spelling string, ok bool) {
	fields := strings.Fields(strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(text), "cron("), ")"))
	if len(fields) != 6 || (fields[2] != "?" && fields[4] != "?") {
		return "", false
	}
	fields[4] = awsWeekday.ReplaceAllStringFunc(fields[4], func(match string) string {
		last := len(match) - 1
		return match[:last] + strings.ToUpper(time.Weekday(match[last] - '1').String()[:3]) // Sunday is 1
	})
	if fields[4] == "L" {
		fields[4] = "SAT"
	}
	fields[4] = strings.ReplaceAll(fields[4], "L", "#L")
	return strings.ReplaceAll(strings.Join(fields[:5], " "), "?", "*"), true
}

// fieldRanges describes the six fields, starting with the second.
var fieldRanges = []struct {
	name, values string
	first        string
	size         int
}{
	{"second", "0 to 59", "0", 60},
	{"minute", "0 to 59", "0", 60},
	{"hour", "0 to 23", "0", 24},
	{"day of the month", "1 to 31", "1", 31},
	{"month", "1 to 12 or JAN to DEC", "1", 12},
	{"day of the week", "0 to 7 or SUN to SAT", "0", 7},
}

// explainFields replaces the parser's error, which names no field.
func explainFields(fields []string) error {
	if len(fields) == len(fieldRanges) {
		for i, field := range fieldRanges {
			if validTerm(i, fields[i]) {
				continue
			}
			hint := field.values
			if strings.Contains(fields[i], "/") {
				hint += ", with a positive step"
			}
			return fmt.Errorf("the %s cannot be %q: use %s", field.name, fields[i], hint)
		}
	}
	return errors.New("write five fields (minute, hour, day of the month, month, day of the week), six with leading seconds, or a shortcut such as @daily")
}

var steppedRange = regexp.MustCompile(`^(\*|\d+|[A-Za-z]{3})(-\w+)?/([1-9]\d{0,8})$`)

// reduceSteps replaces a range that its step covers whole, such as */60, with its first
// value. That is how crontab reads it, and the parser refuses it.
func reduceSteps(fields []string) ([]string, error) {
	if len(fields) == len(fieldRanges)-1 {
		fields = slices.Insert(fields, 0, "0")
	}
	if len(fields) != len(fieldRanges) {
		return fields, nil
	}
	for i, field := range fieldRanges {
		terms := strings.Split(fields[i], ",")
		for k, term := range terms {
			match := steppedRange.FindStringSubmatch(term)
			if match == nil || validTerm(i, term) || !validTerm(i, match[1]+match[2]) {
				continue
			}
			if step, _ := strconv.Atoi(match[3]); step > field.size { // */90 would run hourly
				return nil, fmt.Errorf("the step in %q is larger than %d: set a longer interval with every", term, field.size)
			}
			terms[k] = strings.Replace(match[1], "*", field.first, 1)
		}
		fields[i] = strings.Join(terms, ",")
	}
	return fields, nil
}

func validTerm(field int, term string) bool {
	fields := slices.Repeat([]string{"*"}, len(fieldRanges))
	fields[field] = term
	_, err := parseFields(fields)
	return err == nil
}

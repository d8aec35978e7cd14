package schedule

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestAWSExpressionIsRefusedWithOurSpelling(t *testing.T) {
	for aws, want := range map[string]string{
		"0 12 * * ? *":         "0 12 * * *",
		"cron(0/15 * * * ? *)": "0/15 * * * *",
		"0 8 ? * 2-6 *":        "0 8 * * MON-FRI",
		"0 8 ? * 3#2 *":        "0 8 * * TUE#2",
		"15 10 ? * 6L 2030":    "15 10 * * FRI#L",
	} {
		if _, err := parseCron(aws); err == nil || !strings.Contains(err.Error(), strconv.Quote(want)) {
			t.Errorf("%s: got %v, want %q", aws, err, want)
		}
		timetable(t, Schedule{Cron: want})
	}
}

func TestEquivalentExpressionsHaveTheSameTicks(t *testing.T) {
	for text, same := range map[string]string{
		"*/60 * * * *":         "0 * * * *",
		"0 */24 * * *":         "0 0 * * *",
		"*/60 * * * * *":       "* * * * *",
		"0 0 */31 */12 *":      "0 0 1 1 *",
		"5,30/30 9-11/3 * * *": "5,30 9 * * *",
		"0 0 * * MON-FRI/5":    "0 0 * * MON",
		"0 0 12 * * ?":         "0 12 * * *",
		"0 0 12 ? * MON":       "0 12 * * MON",
	} {
		got, want := timetable(t, Schedule{Cron: text}), timetable(t, Schedule{Cron: same})
		for at, n := time.Unix(1800000000, 0), 0; n < 10; at, n = want.Next(at), n+1 {
			if !got.Next(at).Equal(want.Next(at)) {
				t.Fatalf("%s: got %s, want %s", text, got.Next(at), want.Next(at))
			}
		}
	}
}

func TestInvalidStepsAreRefused(t *testing.T) {
	for text, want := range map[string]string{"*/90 * * * *": "with every", "*/0 * * * *": "positive", "0-99/60 * * * *": "0 to 59"} {
		if _, err := parseCron(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestAnErrorNamesItsField(t *testing.T) {
	for text, want := range map[string]string{
		"0 9 * * Monday": `the day of the week cannot be "Monday": use 0 to 7 or SUN to SAT`,
		"61 * * * *":     `the minute cannot be "61": use 0 to 59`,
		"61 * * * * *":   `the second cannot be "61"`,
		"0 1,24 * * *":   `the hour cannot be "1,24"`,
		"0 0 0 * *":      `the day of the month cannot be "0"`,
		"0 0 1 July *":   `the month cannot be "July"`,
		"* * *":          "write five fields",
		"@often":         "such as @daily",
	} {
		if _, err := parseCron(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

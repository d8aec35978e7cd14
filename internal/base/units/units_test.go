package units

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"500ms": 500 * time.Millisecond, "1d": 24 * time.Hour, "1.5d": 36 * time.Hour, "2w": 336 * time.Hour,
		"1d12h": 36 * time.Hour, "1h 30m": 90 * time.Minute, "5 minutes": 5 * time.Minute, "-1d": -24 * time.Hour,
	} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%q = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-", "d", "5", "1M", "1y", "1,5h", "1d5", "200000d", "100000d100000d"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q = %v, want an error", text, got)
		}
	}
}

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int{
		"4096": 4096, "10b": 10, "64k": 64 << 10, "512M": 512 << 20, "512mb": 512 << 20, "512Mi": 512 << 20,
		"512 MiB": 512 << 20, "1.5G": 3 << 29, "1_000": 1000,
	} {
		if got, err := ParseSize(text); got != want || err != nil {
			t.Errorf("%q = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "M", "-1", "1.5", "1,5G", "1ib", "99999999999T"} {
		if got, err := ParseSize(text); err == nil {
			t.Errorf("%q = %v, want an error", text, got)
		}
	}
}

func TestFormattedDurationsParseBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		d := time.Duration(random.IntN(1000)) * []time.Duration{1, time.Millisecond, time.Second, time.Minute, time.Hour}[random.IntN(5)]
		if got, err := ParseDuration(FormatDuration(d)); got != d || err != nil {
			t.Fatalf("%v came back as %v, %v", d, got, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"1d12h", "15250w", "1.5GiB", "8388607T"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ParseDuration("0s" + text); err == nil && d < 0 {
			t.Errorf("duration %q overflowed to %v", text, d)
		}
		if n, err := ParseSize(text); err == nil && n < 0 {
			t.Errorf("size %q overflowed to %d", text, n)
		}
	})
}

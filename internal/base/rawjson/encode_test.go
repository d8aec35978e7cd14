package rawjson

import (
	"bytes"
	"testing"
)

func FuzzMarshalSpellsAStringAsTheStandardLibraryDoes(f *testing.F) {
	for _, seed := range []string{"", "acme", `<a href="\">&~`, "\b\f\n", "\x7f", "é", "\u2028", "\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		want, _ := Marshal(&text) // A pointer goes to the standard encoder.
		got, err := Marshal(text)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %s and %v, want %s", got, err, want)
		}
	})
}

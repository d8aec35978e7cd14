package broker

import (
	"bufio"
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestReadMessage(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]message{
		":3\r\n":                            {number: 3},
		"-NOPERM no\r\n":                    {err: errorReply("NOPERM no")},
		"*2\r\n$1\r\n1\r\n$0\r\n\r\n":       {texts: []string{"1", ""}},
		">2\r\n$10\r\ninvalidate\r\n_\r\n":  {isPush: true, texts: []string{"invalidate"}},
		">2\r\n+invalidate\r\n$-1\r\n":      {isPush: true, texts: []string{"invalidate"}},
		">2\r\n+x\r\n*1\r\n$3\r\na\r\n\r\n": {isPush: true, texts: []string{"x", "a\r\n"}},
	} {
		in := bufio.NewReader(strings.NewReader(text))
		got, err := readMessage(in)
		if err != nil || !reflect.DeepEqual(got, want) || in.Buffered() > 0 {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "\n", ":x\r\n", "%1\r\n", "*2\r\n:1\r\n", "$5\r\nab", "$99999999999\r\n"} {
		if got, err := readMessage(bufio.NewReader(strings.NewReader(text))); err == nil {
			t.Errorf("%q is read as %+v", text, got)
		}
	}
}

func FuzzReadMessage(f *testing.F) {
	f.Add(">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n", "")
	f.Add("*2147483647\r\n$2147483647\r\n", "\r\n")
	f.Fuzz(func(t *testing.T, a, b string) {
		_, _ = readMessage(bufio.NewReader(strings.NewReader(a))) // must not panic
		words := []string{a, b}
		got, err := readMessage(bufio.NewReader(bytes.NewReader(encodeCommand(words))))
		if err != nil || !slices.Equal(got.texts, words) {
			t.Errorf("%q is read as %q, %v", words, got.texts, err)
		}
	})
}

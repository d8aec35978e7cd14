package secret

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/goconsumer/consumer/internal/base/textfile"
)

// maxFileSize is that of a Kubernetes ConfigMap or Secret.
const maxFileSize = 1 << 20

// ReadFile returns the text of a file or pipe of at most 1 MiB, decoded by [textfile.NewReader].
func ReadFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	limited := &io.LimitedReader{R: file, N: maxFileSize + 1}
	body, err := io.ReadAll(textfile.NewReader(limited))
	if limited.N == 0 {
		return nil, errors.New("larger than the limit of 1 MiB")
	}
	return body, err
}

// Text is a value as a config has loaded it.
type Text struct {
	Value string
	File  string // It is "" unless the value is the content of a file.
}

// read returns the current value.
func (t Text) read() (string, error) {
	if t.File == "" {
		return t.Value, nil
	}
	info, err := os.Stat(t.File)
	if err == nil && !info.Mode().IsRegular() && !info.IsDir() { // A pipe can be read only once.
		return t.Value, nil
	}
	return readText(t.File)
}

func readText(path string) (string, error) {
	body, err := ReadFile(path)
	if err != nil {
		return "", err
	}
	text := strings.TrimSpace(string(body))
	if text == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return text, nil
}

// FromFile returns what parse makes of a file. Its failures count among those of owner.
func FromFile(owner *Credentials, name, path string, parse func(string) (string, error)) *Source[string] {
	return &Source[string]{owner: owner, name: name, read: func(context.Context) (string, error) {
		text, err := readText(path)
		if err != nil {
			return "", err
		}
		return parse(text)
	}}
}

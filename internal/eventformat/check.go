package eventformat

import (
	"fmt"
	"net/url"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// Check returns an error if the format cannot carry a part of the job.
func (f Format) Check(job *core.Job) error {
	switch {
	case f.isEnvelope():
		return nil
	case job.MaxAttempts != 0:
		return fmt.Errorf("the format %s cannot carry a limit of attempts (maxAttempts): set it in each subscriber's retry policy, or use the format job", f.Name)
	case hasControl(job.Type) || hasControl(job.ID):
		return fmt.Errorf("the format %s cannot carry a type or id with a control character", f.Name)
	}
	for name, value := range rawjson.Members(job.Meta.JSON()) {
		if err := f.checkMember(name, value); err != nil {
			return err
		}
	}
	return nil
}

func (f Format) checkMember(name string, value []byte) error {
	if isInternal(name) || name == keyMember {
		return nil
	}
	switch option := optionOf(name); {
	case option != "":
		return fmt.Errorf("the format %s cannot carry %s (meta.%s): leave it out, or use the format job", f.Name, option, name)
	case !isHeaderName(name):
		return fmt.Errorf("the format %s cannot carry the meta member %.40q: a header's name has 1 to %d bytes, and no control character", f.Name, name, maxHeaderName)
	case f.isOwnHeader(name) || isTransportHeader(name):
		return fmt.Errorf("the format %s cannot carry the meta member %q, because the format or the broker uses that name: rename it", f.Name, name)
	case value[0] != '"':
		return fmt.Errorf("the format %s cannot carry the meta member %q, because a header is text: make it a string, or use the format job", f.Name, name)
	case f.Name == CloudEvents && name == "dataschema" && !isAbsoluteURI(rawjson.Unquote(value)):
		return fmt.Errorf("the format %s needs an absolute URI in the meta member %q", f.Name, name)
	}
	return nil
}

func isAbsoluteURI(text string) bool {
	uri, err := url.Parse(text)
	return err == nil && uri.IsAbs() && isURIReference(text)
}

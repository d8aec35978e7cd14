package webhook

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
)

// maxValueBytes lets the title and one more value fit into a summary of PagerDuty, which has 1,024 characters.
const maxValueBytes = 700

func (m message) body() ([]byte, error) {
	if m.format.Body == nil {
		return json.Marshal(m)
	}
	body, err := m.format.Body.Render(m.values())
	if err != nil {
		return nil, fmt.Errorf("notify.body %w", err)
	}
	return body, nil
}

// values has one for each of config.NotifyValues. A template gets no text of a user that is not defused.
func (m message) values() map[string]string {
	// The default name may differ between hosts, so only a configured one is part of the key.
	key := sha256.Sum256([]byte(m.format.Name + "\n" + m.ID))
	values := map[string]string{
		"key": hex.EncodeToString(key[:16]), "id": m.ID, "event": m.Event, "ended": "", "kind": m.Kind, "severity": m.Severity,
		"subject": m.Subject, "deployment": m.Deployment, "host": m.Host, "title": strings.ReplaceAll(m.title, "`", ""),
		"message": m.Message, "remedy": m.Remedy, "command": m.Command, "opened_at": m.OpenedAt.Format(time.RFC3339),
	}
	if m.State == stateEnded {
		values["ended"] = m.EndedAt.Format(time.RFC3339)
	}
	for name, value := range values {
		// Outside a code block, brackets would make a link or an image.
		plain := strings.ReplaceAll(strings.Map(defuse, value), "](", "］(")
		values[name] = errtext.Cut(plain, maxValueBytes)
	}
	values["text"] = m.Text
	values["link"] = m.Link
	return values
}

package postgres

import (
	"net"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/messaging"
)

var _ messaging.Describer = (*Driver)(nil)

// DescribeQueue supplies the attributes of spans. It is not for applications.
func (d *Driver) DescribeQueue(core.Binding) messaging.Queue {
	config := dbOf(d).Work.Pool().Config().ConnConfig
	return messaging.Queue{Server: net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port)))}
}

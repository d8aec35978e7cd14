package redisstore

import (
	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

func logLayout(c *codec.Codec, l *jobrecord.LogLine) {
	codec.Times(c, &l.Time)
	codec.Ints(c, &l.Attempt)
	codec.Texts(c, &l.Text)
}

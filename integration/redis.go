package integration

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

var redisSpec = spec{
	name: "Redis", word: "redis", image: "redis:8.0", port: "6379/tcp", program: "redis-server",
	settings: func(string) map[string]string { return nil },
	url:      func(address string) string { return "redis://" + address + "/0" },
	version:  redisVersion,
	run: func(dir string) (string, func(), error) {
		server, stop, err := testredis.Run(dir)
		if err != nil {
			return "", nil, err
		}
		return server.URL(), stop, nil
	},
}

func redisVersion(ctx context.Context, url string) (string, error) {
	options, err := redis.ParseURL(url)
	if err != nil {
		return "", err
	}
	options.MaxRetries = -1
	options.DialerRetries = 1
	client := redis.NewClient(options)
	defer client.Close()
	info, err := client.Info(ctx, "server").Result()
	if err != nil {
		return "", err
	}
	return testredis.Version(info)
}

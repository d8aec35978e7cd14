package host

import (
	"context"
	"errors"
	"reflect"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

// FollowConfig returns an Attachment whose background work follows reloads. It calls run
// with a part of the config. When a reload changes that part, it cancels run, waits for it
// and calls it again. run may return nil early if it has nothing to do.
func FollowConfig[T any](s *Settings, name string, part func(*config.Config) T, run func(context.Context, T) error) Attachment {
	initial, reloads := s.Config(), make(chan struct{}, 1)
	untilChanged := func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		current := part(s.Config())
		go func() {
			defer cancel()
			for ctx.Err() == nil && reflect.DeepEqual(current, part(s.Config())) {
				notify.Wait(ctx, reloads)
			}
		}()
		if err := run(ctx, current); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	}
	return Attachment{
		Name: name,
		Run: func(ctx context.Context) (err error) {
			for err == nil && ctx.Err() == nil {
				err = untilChanged(ctx)
			}
			if setuperr.Is(err) && s.Config() != initial { // a faulty reload must not stop the host
				return errors.New(err.Error())
			}
			return err
		},
		Reloaded: func(*config.Config) { notify.Wake(reloads) },
	}
}

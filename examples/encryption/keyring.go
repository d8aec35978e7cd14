// Package encryption encrypts the payloads of jobs with two middlewares.
package encryption

import (
	"context"
	"crypto/cipher"
	"encoding/json"
	"fmt"

	"github.com/goconsumer/consumer"
)

// Keyring holds ciphers from cipher.NewGCMWithRandomNonce. Current names the one for new jobs.
type Keyring struct {
	Current string
	Keys    map[string]cipher.AEAD
}

type sealed struct {
	Key  string `json:"sealedWith"`
	Data []byte `json:"sealedData"`
}

// Encrypt is middleware for Client.Use.
func (k Keyring) Encrypt(next consumer.PublishFunc) consumer.PublishFunc {
	return func(ctx context.Context, jobs []consumer.NewJob) error {
		if k.Keys[k.Current] == nil {
			return fmt.Errorf("the keyring lacks key %q", k.Current)
		}
		for _, job := range jobs {
			plain, err := k.open(job.Payload) // A copy of a stored payload is already sealed.
			if err != nil {
				return err
			}
			data := k.Keys[k.Current].Seal(nil, nil, plain, nil)
			job.Payload, err = json.Marshal(sealed{Key: k.Current, Data: data})
			if err != nil {
				return err
			}
		}
		return next(ctx, jobs)
	}
}

// Decrypt is middleware for Worker.Use.
func (k Keyring) Decrypt(next consumer.Handler) consumer.Handler {
	return func(ctx context.Context, job *consumer.Job) error {
		plain, err := k.open(job.Payload)
		if err != nil {
			return err
		}
		job.Payload = plain // Only the handler's copy changes.
		return next(ctx, job)
	}
}

// DecryptFailure wraps a callback for Worker.OnFinalFailure, which gets the job as it is stored.
func (k Keyring) DecryptFailure(report func(context.Context, consumer.FinalFailure)) func(context.Context, consumer.FinalFailure) {
	return func(ctx context.Context, failure consumer.FinalFailure) {
		plain, err := k.open(failure.Job.Payload)
		if err == nil { // A job that has failed for its missing key is still reported.
			failure.Job.Payload = plain
		}
		report(ctx, failure)
	}
}

func (k Keyring) open(payload []byte) ([]byte, error) {
	var box sealed
	if json.Unmarshal(payload, &box) != nil || box.Key == "" {
		return payload, nil // It is not encrypted.
	}
	if k.Keys[box.Key] == nil {
		return nil, fmt.Errorf("the keyring lacks key %q", box.Key)
	}
	return k.Keys[box.Key].Open(nil, nil, box.Data, nil)
}

package main

import (
	"encoding/json"
	"fmt"
	"time"
)

// orderPaid is the payload of every job.
type orderPaid struct {
	OrderID  int    `json:"orderId"`
	Amount   string `json:"amount"`
	Currency string `json:"currency"`
	// At is when the job was published or is due, in unix nanoseconds, where
	// that is measured.
	At      int64  `json:"at,omitempty"`
	Padding string `json:"padding,omitempty"`
	// Key numbers the job's key in a keyed queue.
	Key int `json:"-"`
}

const (
	jobType = "order.paid.notify"
	queue   = "bench"
)

// envelope is the wire form for those who write and read it by hand.
type envelope struct {
	V           int       `json:"v"`
	ID          string    `json:"jobId"`
	Type        string    `json:"jobType"`
	Payload     orderPaid `json:"payload"`
	Meta        meta      `json:"meta"`
	Attempt     int       `json:"attempt"`
	MaxAttempts int       `json:"maxAttempts"`
	CreatedAt   int64     `json:"createdAt"`
}

type meta struct {
	TenantID       string `json:"tenantId"`
	CorrelationKey string `json:"correlationKey"`
}

func newOrder(n int) orderPaid {
	return orderPaid{OrderID: n, Amount: "19.90", Currency: "EUR"}
}

// orders are the payloads of jobs from to to-1.
func orders(from, to int) []orderPaid {
	batch := make([]orderPaid, 0, to-from)
	for n := from; n < to; n++ {
		batch = append(batch, newOrder(n))
	}
	return batch
}

// withKeys spreads a batch over a number of keys.
func withKeys(batch []orderPaid, keys int) []orderPaid {
	for i := range batch {
		batch[i].Key = batch[i].OrderID % max(keys, 1)
	}
	return batch
}

// decodeJob reads what encodeJob made.
func decodeJob(body []byte) (orderPaid, error) {
	var job envelope
	err := json.Unmarshal(body, &job)
	return job.Payload, err
}

// encodeJob makes the envelope of a job, about 250 bytes.
func encodeJob(p orderPaid) []byte {
	body, err := json.Marshal(envelope{
		V: 1, ID: fmt.Sprintf("job_20260712153000_%012x", p.OrderID), Type: jobType,
		Payload: p,
		Meta:    meta{TenantID: "t1", CorrelationKey: fmt.Sprintf("order:%d:paid", p.OrderID)},
		Attempt: 1, MaxAttempts: 5, CreatedAt: time.Now().Unix(),
	})
	if err != nil {
		panic(err) // the type has nothing that JSON lacks
	}
	return body
}

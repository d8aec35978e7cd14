// Package jobid makes the ids of jobs.
package jobid

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"time"
)

// New returns a random job ID: job_, the UTC time as YYYYMMDDhhmmss, _ and 12 hex digits.
func New() string {
	var random [6]byte
	_, _ = rand.Read(random[:]) // never fails
	now := time.Now().UTC()
	year, month, day := now.Date()
	hour, minute, second := now.Clock()
	stamp := (((int64(year)*100+int64(month))*100+int64(day))*100 + int64(hour)) * 10_000
	stamp += int64(minute*100 + second)

	id := make([]byte, 0, len("job_20060102150405_0123456789ab"))
	id = append(id, "job_"...)
	id = strconv.AppendInt(id, stamp, 10) // cheaper than AppendFormat
	id = append(id, '_')
	return string(hex.AppendEncode(id, random[:]))
}

// Derive returns an ID for a job that has none. It hashes queue and body, so redeliveries
// get the same ID, and so do distinct jobs with identical bodies.
func Derive(queue string, body []byte) string {
	h := sha256.New()
	h.Write([]byte(queue))
	h.Write([]byte{0})
	h.Write(body)
	return "job_" + hex.EncodeToString(h.Sum(nil)[:12])
}

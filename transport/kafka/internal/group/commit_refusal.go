package group

import (
	"errors"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// A coordinator limits the metadata of each partition and the size of a whole commit, and reveals neither limit.

// sendWithinLimits calls send, and calls it again with a smaller commit for the partitions that were refused for their
// size. Like send, it returns the error of a request and stores the errors of partitions in their snapshots.
func (s *Source) sendWithinLimits(snaps snapshots, send func(snapshots) error) error {
	if len(snaps) == 0 {
		return nil
	}
	if err := send(snaps); err != nil {
		return err
	}
	for _, smaller := range append(snaps.halveRefused(), s.shortenRefused(snaps)) {
		for _, snap := range smaller {
			snap.err = nil
		}
		if err := s.sendWithinLimits(smaller, send); err != nil {
			return err
		}
	}
	return nil
}

// shortenRefused updates the source's metadata limit, and returns the refused snapshots that now have shorter metadata.
func (s *Source) shortenRefused(snaps snapshots) snapshots {
	s.mu.Lock()
	defer s.mu.Unlock()
	shortened := snapshots{}
	before := s.metadataLimit.Bytes()
	for _, snap := range snaps {
		if snap.err == nil {
			s.metadataLimit.Accept(len(snap.metadata))
		}
	}
	for tp, snap := range snaps {
		if !errors.Is(snap.err, kerr.OffsetMetadataTooLarge) {
			continue
		}
		s.metadataLimit.Refuse(len(snap.metadata))
		meta, err := offsets.Decode(snap.metadata, snap.offset.Offset)
		if err != nil {
			continue
		}
		meta.Limit = s.metadataLimit
		shorter, _ := meta.Encode(snap.offset.Offset)
		if len(shorter) < len(snap.metadata) {
			snap.metadata = shorter
			snap.part.metadataFull = true
			shortened[tp] = snap
		}
	}
	if limit := s.metadataLimit.Bytes(); limit < before {
		s.log.Warn("kafka.metadata_limited", "bytes", limit, "detail", "fewer strict retries can wait in a partition before its new jobs stop",
			"fix", "raise offset.metadata.max.bytes to 4096")
	}
	return shortened
}

// halveRefused divides the partitions of a commit that may have exceeded the batch size of the offsets topic. Since
// Kafka 4.0, that is reported as an unknown error.
func (snaps snapshots) halveRefused() []snapshots {
	refused := maps.Clone(snaps)
	maps.DeleteFunc(refused, func(_ topicPartition, snap *snapshot) bool {
		return !cluster.IsAny(snap.err, kerr.InvalidCommitOffsetSize, kerr.UnknownServerError)
	})
	if len(refused) < 2 {
		return nil
	}
	half := snapshots{}
	for tp, snap := range refused {
		if len(half) < len(refused) {
			half[tp] = snap
			delete(refused, tp)
		}
	}
	return []snapshots{half, refused}
}

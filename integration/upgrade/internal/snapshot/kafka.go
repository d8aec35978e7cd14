package snapshot

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// kafkaServer has these lines, for the queue play and its group:
//
//	topic NAME ID PARTITIONS CONFIG=VALUE...
//	start TOPIC PARTITION OFFSET
//	record TOPIC PARTITION OFFSET TIMESTAMP KEY VALUE HEADER VALUE...
//	commit TOPIC PARTITION OFFSET LEADER_EPOCH METADATA
//
// Tests share the server, so names end in a suffix of the test's own, for which the file has a placeholder. The server
// chooses the id of a topic, so loading also replaces the ids that commits and state topics refer to.
type kafkaServer struct{ *e2e.Kafka }

const (
	kafkaQueue        = "play"
	suffixPlaceholder = "-SUFFIX"
	// metadataIDsSize is the size of the topic id and the owner, with which commit metadata starts.
	metadataIDsSize = 16 + 8
)

func (s kafkaServer) address() string { return strings.TrimPrefix(s.URL(), "kafka://") }

func (s kafkaServer) suffix() string { return s.Queue("") }

func (s kafkaServer) dump(t *testing.T) []Line {
	var topics, records, commits []Line
	for _, topic := range s.AllTopics(t).Sorted() {
		if !strings.HasPrefix(topic.Topic+".", s.Queue(kafkaQueue)+".") {
			continue
		}
		line := Line{"topic", topic.Topic, hex.EncodeToString(topic.ID[:]), fmt.Sprint(len(topic.Partitions))}
		topics = append(topics, append(line, s.ownConfigs(t, topic.Topic)...))
		records = append(records, s.dumpStarts(t, topic.Topic)...)
		for _, record := range s.Server.Records(t, topic.Topic) {
			records = append(records, formatRecord(record))
		}
	}
	for _, commit := range s.Server.Committed(t, s.Group(kafkaQueue)).Sorted() {
		commits = append(commits, Line{"commit", commit.Topic, fmt.Sprint(commit.Partition), fmt.Sprint(commit.At), fmt.Sprint(commit.LeaderEpoch), commit.Metadata})
	}
	lines := slices.Concat(topics, records, commits)
	rewrite(lines, strings.NewReplacer(s.suffix(), suffixPlaceholder).Replace)
	return lines
}

// dumpStarts has a line for each partition from which a worker has deleted records.
func (s kafkaServer) dumpStarts(t *testing.T, topic string) []Line {
	starts, err := s.Admin.ListStartOffsets(t.Context(), topic)
	testenv.Must(t, err)
	var lines []Line
	for _, start := range starts.Offsets().Sorted() {
		if start.At > 0 {
			lines = append(lines, Line{"start", topic, fmt.Sprint(start.Partition), fmt.Sprint(start.At)})
		}
	}
	return lines
}

// ownConfigs leaves out the broker's defaults.
func (s kafkaServer) ownConfigs(t *testing.T, topic string) []string {
	described, err := s.Admin.DescribeTopicConfigs(t.Context(), topic)
	testenv.Must(t, err)
	var configs []string
	for _, config := range described[0].Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			configs = append(configs, config.Key+"="+config.MaybeValue())
		}
	}
	slices.Sort(configs)
	return configs
}

func formatRecord(record *kgo.Record) Line {
	line := Line{
		"record", record.Topic, fmt.Sprint(record.Partition), fmt.Sprint(record.Offset), fmt.Sprint(record.Timestamp.UnixMilli()),
		formatBytes(record.Key), formatBytes(record.Value),
	}
	for _, header := range record.Headers {
		line = append(line, header.Key, formatBytes(header.Value))
	}
	return line
}

func parseRecord(t *testing.T, line Line) *kgo.Record {
	record := &kgo.Record{
		Topic:     line[1],
		Partition: int32(parseNumber(t, line[2])),
		Timestamp: time.UnixMilli(parseNumber(t, line[4])),
		Key:       parseBytes(line[5]),
		Value:     parseBytes(line[6]),
	}
	for header := range slices.Chunk(line[7:], 2) {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: header[0], Value: parseBytes(header[1])})
	}
	return record
}

func formatBytes(data []byte) string {
	if data == nil {
		return null
	}
	return string(data)
}

func parseBytes(field string) []byte {
	if field == null {
		return nil
	}
	return []byte(field)
}

func (s kafkaServer) load(t *testing.T, lines []Line) {
	rewrite(lines, strings.NewReplacer(suffixPlaceholder, s.suffix()).Replace)
	producer := s.Server.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	var commits kadm.Offsets
	for _, line := range lines {
		switch line[0] {
		case "topic":
			s.Server.AddTopic(t, line[1], int32(parseNumber(t, line[3])), line[4:]...)
			s.replaceTopicID(t, lines, line[1], line[2])
		case "start":
			s.loadStart(t, producer, kadm.Offset{Topic: line[1], Partition: int32(parseNumber(t, line[2])), At: parseNumber(t, line[3])})
		case "record":
			record, err := producer.ProduceSync(t.Context(), parseRecord(t, line)).First()
			testenv.Must(t, err)
			if record.Offset != parseNumber(t, line[3]) {
				t.Fatalf("topic %s has a gap before offset %s, which cannot be loaded", line[1], line[3])
			}
		case "commit":
			commits.Add(kadm.Offset{
				Topic:       line[1],
				Partition:   int32(parseNumber(t, line[2])),
				At:          parseNumber(t, line[3]),
				LeaderEpoch: int32(parseNumber(t, line[4])),
				Metadata:    line[5],
			})
		}
	}
	testenv.Must(t, s.Admin.CommitAllOffsets(t.Context(), s.Group(kafkaQueue), commits))
}

// loadStart uses up the offsets before the start of a partition.
func (s kafkaServer) loadStart(t *testing.T, producer *kgo.Client, start kadm.Offset) {
	for range start.At {
		filler := &kgo.Record{Topic: start.Topic, Partition: start.Partition}
		testenv.Must(t, producer.ProduceSync(t.Context(), filler).FirstErr())
	}
	deleted, err := s.Admin.DeleteRecords(t.Context(), kadm.OffsetsList{start}.Offsets())
	testenv.Must(t, err)
	testenv.Must(t, deleted.Error())
}

// replaceTopicID gives the lines the id of a new topic: in hexadecimal, as bytes, and as bytes within commit metadata.
func (s kafkaServer) replaceTopicID(t *testing.T, lines []Line, topic, oldHex string) {
	topics, err := s.Admin.ListTopics(t.Context(), topic)
	testenv.Must(t, err)
	testenv.Must(t, topics.Error())
	newID := topics[topic].ID
	oldID, err := hex.DecodeString(oldHex)
	testenv.Must(t, err)
	ids := strings.NewReplacer(oldHex, hex.EncodeToString(newID[:]), string(oldID), string(newID[:]))
	rewrite(lines, func(field string) string {
		return editCommitMetadata(ids.Replace(field), func(metadata []byte) {
			copy(metadata, ids.Replace(string(metadata)))
		})
	})
}

// commitMetadata also finds the copies in the JSON of a state topic.
var commitMetadata = regexp.MustCompile(`\bc[12]:[A-Za-z0-9+/]{32,}`)

// editCommitMetadata lets a function change the decoded bytes of any commit metadata in a field.
func editCommitMetadata(field string, edit func(metadata []byte)) string {
	return commitMetadata.ReplaceAllStringFunc(field, func(text string) string {
		version, encoded, _ := strings.Cut(text, ":")
		metadata, err := base64.RawStdEncoding.DecodeString(encoded)
		if err != nil {
			return text
		}
		edit(metadata)
		return version + ":" + base64.RawStdEncoding.EncodeToString(metadata)
	})
}

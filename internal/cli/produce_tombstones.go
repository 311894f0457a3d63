package cli

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

// The limits of the check of tombstones. They keep a script that deletes key by key from reading a large topic each time.
const (
	maxCheckedKeyBytes = 4 << 20
	maxCheckedLogBytes = 32 << 20
	maxCheckTime       = 5 * time.Second
)

// writtenTombstones has the tombstones whose partition a partitioner has chosen. Another
// client, or the same client before the topic grew, may have put their keys elsewhere.
type writtenTombstones struct {
	partitions map[string]int32 // by key
	bytes      int
}

func (w *writtenTombstones) add(r *kgo.Record) {
	if _, known := w.partitions[string(r.Key)]; known || r.Key == nil || r.Value != nil {
		return
	}
	if w.partitions == nil {
		w.partitions = map[string]int32{}
	}
	const entryBytes = 32
	if w.bytes += len(r.Key) + entryBytes; w.bytes <= maxCheckedKeyBytes {
		w.partitions[string(r.Key)] = r.Partition
	}
}

// missed returns the keys that still have a value in another partition than their tombstone.
func (w *writtenTombstones) missed(ctx context.Context, cl *kgo.Client, topic string) ([]client.StoredKey, error) {
	ctx, cancel := context.WithTimeout(ctx, maxCheckTime)
	defer cancel()
	if t, err := client.TopicMetadata(ctx, cl, topic); err != nil || len(t.Partitions) == 1 {
		return nil, err
	}
	if c := client.CompactionOf(ctx, cl, topic); c.Known && !c.Enabled {
		return nil, nil
	}
	if w.bytes > maxCheckedKeyBytes {
		return nil, errors.New("there are too many tombstones")
	}
	elsewhere := func(_ context.Context, r *kgo.Record) (bool, error) {
		partition, deleted := w.partitions[string(r.Key)]
		return deleted && partition != r.Partition, nil
	}
	keys, err := client.StoredKeys(ctx, cl, client.KeyQuery{Topic: topic, Match: elsewhere, MaxBytes: maxCheckedLogBytes, Timeout: maxCheckTime})
	return slices.DeleteFunc(keys, func(k client.StoredKey) bool { return k.Deleted }), err
}

// checkTombstones fails if a tombstone has missed a value of its key, and warns if it cannot tell.
// It writes nothing: an application may keep the same key in several partitions on purpose.
func (t *tally) checkTombstones(ctx context.Context, cl *kgo.Client) error {
	t.mu.Lock()
	w := t.tombstones // no record is in flight any more
	t.mu.Unlock()
	if w.bytes == 0 {
		return nil
	}
	missed, err := w.missed(ctx, cl, t.topic)
	if err != nil {
		t.app.Notef("ottla: warning: a tombstone erases values only in its own partition, and the other partitions could not be checked: %s. "+
			"To be sure, use 'ottla topic erase-key'", client.Explain(err))
		return nil
	}
	if len(missed) == 0 {
		return nil
	}
	first, more := missed[0], ""
	if len(missed) > 1 {
		more = fmt.Sprintf(" (values left: %d)", len(missed))
	}
	return fmt.Errorf("the tombstone of key %.100q went to partition %d, but partition %d still has a value of that key%s. To erase it, run: %s",
		first.Key, w.partitions[string(first.Key)], first.Partition, more, eraseCommand(t.topic, first.Key))
}

func eraseCommand(topic string, key []byte) string {
	words, text := []string{"topic", "erase-key", topic}, string(key)
	if !utf8.Valid(key) || strings.ContainsFunc(text, unicode.IsControl) || strings.HasPrefix(text, "-") {
		return display.ShellLine(append(words, hex.EncodeToString(key), "--key-format", "hex", "--execute"))
	}
	return display.ShellLine(append(words, text, "--execute"))
}

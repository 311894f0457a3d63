package broker

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// The requests go to a node that is not the active controller.
func TestUnregisteredController(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		others := c.others(c.active())
		admin, gone := c.connect(others[0]), others[1]
		raise := &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: metadata.FeatureMetadataVersion, MaxVersionLevel: metadata.MaxLevel, UpgradeType: 1},
		}}
		wantCode(t, "the upgrade", ask[*kmsg.UpdateFeaturesResponse](admin, 2, raise).ErrorCode, protocol.None)
		unregister := func() {
			resp := ask[*kmsg.UnregisterControllerResponse](admin, 0, &kmsg.UnregisterControllerRequest{ControllerID: gone})
			wantCode(t, "unregister", resp.ErrorCode, protocol.None)
		}
		wantCode(t, "the removal", c.removeVoter(admin, gone), protocol.None)
		unregister()
		c.await("the registration of a controller that runs", func() bool { return c.image().Controller(gone) != nil })
		c.stop(gone)
		unregister()
		rest := c.running()
		c.powerOff(rest...)
		c.start(rest...)
		if c.image().Controller(gone) != nil || c.image().MetadataVersion() != metadata.MaxLevel {
			t.Errorf("after a restart: level %d, controller %+v", c.image().MetadataVersion(), c.image().Controller(gone))
		}
	})
}

func TestMaxDecompressedMessageBytes(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start()
		defer w.close(n)
		c := w.connect(n)
		want := func(topic string, codec record.Compression, size, count int, want protocol.Code) {
			t.Helper()
			b := record.NewBuilder(record.BuilderOptions{Compression: codec, Level: record.DefaultLevel, Codecs: record.NewCodecs()})
			for range count {
				b.Append(time.Now().UnixMilli(), nil, []byte(strings.Repeat("x", size)))
			}
			batch, err := b.Build()
			w.must(err)
			wantCode(t, topic, ask[*kmsg.ProduceResponse](c, 12, produceOf(topic, 0, -1, batch)).Topics[0].Partitions[0].ErrorCode, want)
		}
		const framing = 7 // of a record without key and headers
		c.mustCreate("limited", 1, config.MaxDecompressedKey, "1000")
		want("limited", record.Gzip, 50_000, 1, protocol.InvalidRecord)
		want("limited", record.LZ4, 1001-framing, 1, protocol.InvalidRecord)
		want("limited", record.LZ4, 1000-framing, 50, protocol.None)
		want("limited", record.None, 50_000, 1, protocol.None)

		c.mustCreate("default", 1)
		want("default", record.Gzip, 50_000, 1, protocol.None)
		resp := ask[*kmsg.IncrementalAlterConfigsResponse](c, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.MaxDecompressedKey, Value: new("1000")}},
		}}})
		wantCode(t, "the default of all brokers", resp.Resources[0].ErrorCode, protocol.None)
		synctest.Wait()
		want("default", record.Gzip, 50_000, 1, protocol.InvalidRecord)
	})
}

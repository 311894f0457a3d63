package adapter;

import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.MetadataRecordSerde;

/** A node's own metadata log, read from its disk by Kafka's classes. */
final class MetadataLog {
    /** A record is on disk a moment before the node has applied it. */
    private static final Duration TIME_TO_APPLY = Duration.ofMillis(200);

    private final File folder;
    private MetadataImage image = MetadataImage.EMPTY;
    private long bytesRead;

    MetadataLog(Path logDir) {
        folder = logDir.resolve("__cluster_metadata-0").toFile();
    }

    synchronized MetadataImage image() {
        File[] files = folder.listFiles((dir, name) -> name.endsWith(".log") || name.endsWith(".checkpoint"));
        long bytes = files == null ? bytesRead : Arrays.stream(files).mapToLong(File::length).sum();
        if (bytes == bytesRead) {
            return image;
        }
        Arrays.sort(files); // a snapshot comes before the segment that continues it
        try {
            for (File file : files) {
                read(file);
            }
            bytesRead = bytes;
        } catch (IOException removed) {
            // The next call lists the files again.
        }
        LockSupport.parkNanos(TIME_TO_APPLY.toNanos());
        return image;
    }

    static Iterable<? extends RecordBatch> batches(File file) throws IOException {
        return MemoryRecords.readableRecords(ByteBuffer.wrap(Files.readAllBytes(file.toPath()))).batches();
    }

    /** The offset in the name of a segment or a snapshot. */
    static long offsetOf(File file) {
        return Long.parseLong(file.getName().substring(0, 20));
    }

    private void read(File file) throws IOException {
        if (file.getName().endsWith(".checkpoint")) {
            if (offsetOf(file) - 1 > image.offset()) {
                image = replay(MetadataImage.EMPTY, batches(file), offsetOf(file) - 1, 0);
            }
            return;
        }
        for (RecordBatch batch : batches(file)) {
            if (batch.lastOffset() > image.offset()) {
                image = replay(image, List.of(batch), batch.lastOffset(), batch.partitionLeaderEpoch());
            }
        }
    }

    private static MetadataImage replay(MetadataImage base, Iterable<? extends RecordBatch> batches, long lastOffset, int epoch) {
        MetadataDelta delta = new MetadataDelta.Builder().setImage(base).build();
        for (RecordBatch batch : batches) {
            if (!batch.isControlBatch()) {
                batch.forEach(record -> replay(delta, record));
            }
        }
        return delta.apply(new MetadataProvenance(lastOffset, epoch, 0, true));
    }

    private static void replay(MetadataDelta delta, Record record) {
        ApiMessage message = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(record.value()), record.valueSize()).message();
        if (!message.getClass().getName().endsWith("TransactionRecord")) {
            delta.replay(message);
        }
    }
}

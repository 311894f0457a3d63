package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/export/files"
	"ottla/internal/fetch"
)

const (
	downloadMessages = 100_000
	// downloadTime is the limit of each reading.
	downloadTime = time.Minute
)

// downloadFile is a kind of file. It sees all its records in plan before it gets them to write.
type downloadFile interface {
	// plan returns false for a record that the file leaves out.
	plan(context.Context, *kgo.Record, fetch.Outcome) (bool, error)
	write(context.Context, *kgo.Record, fetch.Outcome) error
	close() error
}

// download sends the matches of a search as a file. It reads them twice, because the file's
// name and columns are sent first and depend on all of them.
type download struct {
	*visit
	query     *search
	file      downloadFile
	extension string
	// With needsLength, trial is a second file that counts the bytes of body in a further reading.
	trial downloadFile
	body  sizedBody

	// chosen has the records that are to be written, and ranges their bounds.
	chosen  map[place]fetch.Outcome
	ranges  offsetRanges
	topicID [16]byte
	// What the file lacks: matches beyond the limit, all but the newest records, pending ones.
	lacksLater, lacksOlder, lacksPending bool
	sending                              bool
}

type place struct {
	partition int32
	offset    int64
}

func (v *visit) download() {
	d := &download{visit: v, chosen: map[place]fetch.Outcome{}, ranges: offsetRanges{}}
	if err := d.parse(); err != nil {
		http.Error(v.w, client.Explain(err), http.StatusBadRequest)
		return
	}
	err := v.withReader(v.ctx, func(cl *kgo.Client) error {
		if err := d.choose(cl); err != nil {
			return err
		}
		return d.send()
	})
	switch {
	case err == nil:
	case d.sending:
		panic(http.ErrAbortHandler) // the browser must not take a part for the whole file
	default:
		http.Error(v.w, client.Explain(err), http.StatusBadGateway)
	}
}

func (d *download) parse() (err error) {
	if d.query, err = d.search(); err != nil {
		return err
	}
	var newFile func(io.Writer) downloadFile
	switch format, table := d.r.Form.Get("format"), d.r.Form.Get("table"); {
	case d.query.backward:
		return errors.New("a download goes from older to newer records: use the parameter 'after' instead of 'before'")
	case table != "" || format == string(files.Parquet):
		t, err := files.ParseType(cmp.Or(table, format))
		if err != nil {
			return fmt.Errorf("table: %w", err)
		}
		d.extension = string(t)
		newFile = func(out io.Writer) downloadFile { return newTableFile(out, t, d.cluster.Registry, d.query.decoder) }
	case format == "csv":
		d.extension = "csv"
		newFile = func(out io.Writer) downloadFile { return newCSVFile(out, d.query.decoder) }
	default:
		d.extension = "ndjson"
		newFile = func(out io.Writer) downloadFile { return ndjsonFile{out, d.query.decoder.standard(d.cluster.Registry)} }
	}
	if needsLength(d.r) {
		d.body.out = d.w
		d.file, d.trial = newFile(&d.body), newFile(&d.body.left)
	} else {
		d.file = newFile(d.w)
	}
	return nil
}

// choose is the first reading.
func (d *download) choose(cl *kgo.Client) error {
	ctx, cancel := context.WithTimeout(d.ctx, downloadTime)
	defer cancel()
	s := d.query
	ranges, err := s.plan(ctx, cl, d.name)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		d.topicID = r.TopicID
		d.lacksOlder = d.lacksOlder || s.newest && s.cursor == "" && r.Next > 0 && r.Until-r.Next == pageMessages
	}
	outcomes, ends, planned := d.outcomes(cl), map[int32]int64{}, maps.Clone(ranges)
	err = d.readRanges(ctx, []offsetRanges{ranges}, func(r *kgo.Record) (err error) {
		if !s.matches(ctx, r) {
			return nil
		}
		var outcome fetch.Outcome
		if r.Attrs.IsTransactional() {
			if end := ranges[client.Partition{Topic: r.Topic, Number: r.Partition}].Until; end != ends[r.Partition] {
				ends[r.Partition] = end
				outcomes.Forget(r.Partition) // or all records beyond an end that has moved would count as pending
			}
			if outcome, err = outcomes.Of(ctx, r.Partition, r.Offset, r.ProducerID); err != nil {
				return err
			}
		}
		return d.offer(ctx, r, outcome)
	})
	for p, r := range d.ranges {
		r.Epoch = planned[p].Epoch // so a later reading notices if other records have taken these offsets
	}
	if ctx.Err() != nil {
		return errors.New("the search takes more than a minute. Choose fewer offsets or partitions, or use 'ottla topic export', which has no limit")
	}
	if errors.Is(err, errDownloadFull) {
		return nil
	}
	return err
}

var errDownloadFull = errors.New("the download is full")

func (d *download) offer(ctx context.Context, r *kgo.Record, outcome fetch.Outcome) error {
	if d.trial != nil {
		if _, err := d.trial.plan(ctx, r, outcome); err != nil {
			return err
		}
	}
	switch wanted, err := d.file.plan(ctx, r, outcome); {
	case err != nil:
		return err
	case !wanted:
		d.lacksPending = d.lacksPending || outcome == fetch.Pending
		return nil
	case len(d.chosen) == downloadMessages:
		d.lacksLater = true
		return errDownloadFull
	}
	d.chosen[place{r.Partition, r.Offset}] = outcome
	p := client.Partition{Topic: r.Topic, Number: r.Partition}
	if d.ranges[p] == nil {
		d.ranges[p] = &fetch.Range{TopicID: d.topicID, Next: r.Offset}
	}
	d.ranges[p].Until = r.Offset + 1
	return nil
}

// fileName says what the file lacks. A note in the file would be read as a record.
func (d *download) fileName() string {
	name := "messages"
	if d.lacksOlder {
		name += fmt.Sprintf("-newest-%d-per-partition", pageMessages)
	}
	if d.lacksLater {
		name += fmt.Sprintf("-truncated-at-%d", downloadMessages)
	}
	if d.lacksPending {
		name += "-without-pending-transactions"
	}
	return name + "." + d.extension
}

func (d *download) send() error {
	if d.trial != nil {
		if err := d.fill(d.trial); err != nil {
			return err
		}
		d.w.Header().Set("Content-Length", count(int64(d.body.left)))
	}
	d.sending = true
	d.w.Header().Set("Content-Type", "application/octet-stream")
	d.w.Header().Set("Content-Disposition", "attachment; filename="+d.fileName())
	if err := d.fill(d.file); err != nil || d.trial == nil {
		return err
	}
	return d.body.close()
}

// fill reads the chosen records again, and writes them to a file.
func (d *download) fill(file downloadFile) error {
	ctx, cancel := context.WithTimeout(d.ctx, downloadTime)
	defer cancel()
	left := maps.Clone(d.chosen)
	err := d.readRanges(ctx, d.readings(), func(r *kgo.Record) error {
		at := place{r.Partition, r.Offset}
		outcome, chosen := left[at]
		if !chosen {
			return nil
		}
		delete(left, at)
		return file.write(ctx, r, outcome)
	})
	if err != nil {
		return err
	}
	if len(left) > 0 {
		return errors.New("records were deleted meanwhile")
	}
	return file.close()
}

// readRanges uses a client of its own, which has fetched nothing ahead. The end of ctx is an error.
func (d *download) readRanges(ctx context.Context, readings []offsetRanges, each func(*kgo.Record) error) error {
	cl, err := d.connectReader(ctx, fetch.ReaderOptions()...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for _, ranges := range readings {
		reader := fetch.Reader{Client: cl, Left: ranges, Each: func(r *kgo.Record, _ int32) error { return cmp.Or(each(r), ctx.Err()) }}
		if err := cmp.Or(reader.Run(ctx), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

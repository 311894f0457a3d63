package console

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (v *visit) transactions() {
	v.offer("abort-hanging")
	v.searchBy(rowFilter)
	v.addPanel("Hanging", hint("txn hanging"), (*call).showHangingTxns)
	v.addPanel("Transactional ids", hint("txn list"), (*call).showTxns)
}

func (v *visit) transaction() {
	v.page.Title = v.name
	v.live()
	v.offer("abort-transaction")
	v.addPanel("", hint("txn describe", v.name), (*call).showTxn)
}

func (c *call) showHangingTxns() error {
	topics, others, err := client.ReadableTopics(c.ctx, c.kafka)
	if len(others) > 0 {
		slices.Sort(others)
		c.addText("These topics were not searched, because they are offline or you may not read them: %s", cut(strings.Join(others, ", "), maxCell))
	}
	var all []client.OpenTxn
	if len(topics) > 0 {
		all, err = client.ListHangingTxns(c.ctx, c.kafka, topics)
	}
	if err != nil {
		return err
	}
	t := newTableData("TOPIC", "#PARTITION", "#FIRST-OFFSET", "#PRODUCER", "#EPOCH", "TRANSACTIONAL-ID", "CLIENT", "STARTED", "LAST-WRITE", "HANGING")
	for _, x := range all {
		t.add(linkCell("topic", x.Topic), numberCell(x.Partition), numberCell(x.FirstOffset), numberCell(x.ProducerID), numberCell(x.ProducerEpoch),
			linkCell("transaction", x.ID), textCell(x.Client), textCell(display.UnixMilli(x.StartMs)), textCell(display.UnixMilli(x.LastWriteMs)),
			textCell(x.HangingText()))
	}
	c.addTable(t)
	return nil
}

func (c *call) showTxns() error {
	all, err := client.ListTxns(c.ctx, c.kafka, nil, nil)
	if errors.Is(err, client.ErrTooManyTxns) {
		c.panel.Blocks = append(c.panel.Blocks, block{Text: "There are too many transactional ids for one list. These have an open transaction."})
		all, err = client.ListTxns(c.ctx, c.kafka, nil, []string{"Ongoing", "PrepareCommit", "PrepareAbort"})
	}
	if err != nil {
		return err
	}
	t := newTableData("TRANSACTIONAL-ID", "STATE", "#PRODUCER", "#COORDINATOR")
	for _, x := range all {
		t.add(linkCell("transaction", x.ID), stateCell(x.State), numberCell(x.ProducerID), brokerCell(x.Coordinator))
	}
	c.addTable(t)
	return nil
}

func (c *call) showTxn() error {
	all, err := client.DescribeTxns(c.ctx, c.kafka, []string{c.name})
	if err != nil {
		return err
	}
	t := newTableData("TRANSACTIONAL-ID", "STATE", "#PRODUCER", "#EPOCH", "#COORDINATOR", "#TIMEOUT", "STARTED", "PARTITIONS")
	client.DiagnoseTxns(c.ctx, c.kafka, all)
	for _, x := range all {
		c.showDiagnoses(x.Diagnosed)
		c.showEvents("Events", x.Diagnosed)
		if c.check("transactional id "+x.ID, x.Error) {
			timeout := time.Duration(x.TimeoutMs) * time.Millisecond
			t.add(linkCell("transaction", x.ID), stateCell(x.State), numberCell(x.ProducerID), numberCell(x.ProducerEpoch), brokerCell(x.Coordinator),
				cell{Text: timeout.String(), value: timeout.Seconds()}, textCell(display.UnixMilli(x.StartMs)), textCell(display.Partitions(x.Partitions)))
		}
	}
	c.addTable(t)
	return nil
}

func (c *call) abortTransaction() error {
	if !c.confirmed() {
		warnings, err := client.AbortWarnings(c.ctx, c.kafka, c.name)
		c.warn("This fences the producer of %s.", c.name)
		c.showWarnings(warnings)
		return err
	}
	if err := client.AbortTxn(c.ctx, c.kafka, c.name); err != nil {
		return err
	}
	c.addText("fenced the producer of %s; what it had not committed is aborted", c.name)
	return nil
}

func (c *call) abortHanging() error {
	partition, badPartition := c.number("partition", 32)
	offset, badOffset := c.number("first-offset", 64)
	if err := cmp.Or(badPartition, badOffset); err != nil {
		return err
	}
	in := client.Partition{Topic: c.value("topic"), Number: int32(partition)}
	if !c.confirmed() {
		warnings, err := client.AbortHangingWarnings(c.ctx, c.kafka, in, offset)
		c.showWarnings(warnings)
		return err
	}
	t, err := client.AbortHangingTxn(c.ctx, c.kafka, in, offset)
	if err != nil {
		return err
	}
	c.addText("aborted the transaction of producer %d in %s-%d", t.ProducerID, t.Topic, t.Partition)
	return nil
}

package main

import (
	"errors"
	"hash/crc32"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
)

// bareRates returns the MB/s of the disk, of the link, and of a copy that uses both.
func bareRates(dir string, files, bytes int) (disk, link, both float64, err error) {
	each := bytes / files
	// All streams read one file, so that it stays in the page cache.
	from := filepath.Join(dir, "leader")
	if err := os.WriteFile(from, slices.Repeat([]byte{1}, bytes/8), 0o600); err != nil {
		return 0, 0, 0, err
	}
	first, err1 := emptyFiles(filepath.Join(dir, "first"), files)
	second, err2 := emptyFiles(filepath.Join(dir, "second"), files)
	if err := errors.Join(err1, err2); err != nil {
		return 0, 0, 0, err
	}
	measure := func(c *bareCopy) float64 {
		c.files, c.each, c.fromBytes = files, each, bytes/8
		rate, failure := megabytesPerSecond(files*each, c.run)
		err = errors.Join(err, failure)
		return rate
	}
	disk, link, both = measure(&bareCopy{to: first}), measure(&bareCopy{from: from}), measure(&bareCopy{from: from, to: second})
	return disk, link, both, err
}

// emptyFiles makes n files, each in a folder of its own.
func emptyFiles(dir string, n int) (paths []string, _ error) {
	for i := range n {
		path := filepath.Join(dir, strconv.Itoa(i), "log")
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// bareCopy does the minimum work of a follower that catches up, and of its two leaders:
//
//  1. Each leader sends by sendfile. There are no requests, so it never waits for one.
//  2. For each leader a goroutine receives a block, computes its CRC, and appends it to
//     a file. It fills one file after the other.
//  3. Another goroutine flushes the written files. It drops their pages from the cache,
//     so that the next blocks reuse them.
//
// Without from, only the disk works. Without to, only the link.
type bareCopy struct {
	from      string
	to        []string
	files     int
	each      int // bytes for each file
	fromBytes int

	written chan *os.File // once for each block
}

const (
	bareStreams = clusterNodes - 1
	bareBlock   = 1 << 20
	// bareUnflushed limits the bytes that wait for the next flush.
	bareUnflushed = 64 << 20
)

func (c *bareCopy) run() error {
	c.written = make(chan *os.File, bareUnflushed/min(c.each, bareBlock))
	flushed := make(chan error)
	go func() { flushed <- c.flush() }()
	errs := make([]error, bareStreams)
	var streams sync.WaitGroup
	for i := range bareStreams {
		streams.Go(func() { errs[i] = c.stream(i) })
	}
	streams.Wait()
	close(c.written)
	return errors.Join(errors.Join(errs...), <-flushed)
}

// stream fills the files first, first+bareStreams and so on.
func (c *bareCopy) stream(first int) error {
	if c.from == "" {
		return c.receive(first, nil)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer func() { _ = listener.Close() }()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return err
	}
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() { c.send(listener) })
	return errors.Join(c.receive(first, conn), conn.Close())
}

// send repeats the file until the receiver closes the connection. After any other error
// the receiver misses bytes, and reports that.
func (c *bareCopy) send(listener net.Listener) {
	conn, err := listener.Accept()
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	for err == nil {
		var f *os.File
		if f, err = os.Open(c.from); err == nil {
			_, err = io.CopyN(conn, f, int64(c.fromBytes))
			err = errors.Join(err, f.Close())
		}
	}
}

func (c *bareCopy) receive(first int, conn net.Conn) error {
	block := slices.Repeat([]byte{1}, bareBlock)
	for i := first; i < c.files; i += bareStreams {
		for left := c.each; left > 0; left -= bareBlock {
			if err := c.copyBlock(i, conn, block[:min(left, bareBlock)]); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyBlock fills b from conn, if there is one, and appends it to a file, if there is one.
func (c *bareCopy) copyBlock(file int, conn net.Conn, b []byte) error {
	if conn != nil {
		if _, err := io.ReadFull(conn, b); err != nil || c.to == nil {
			return err
		}
		crc32.Checksum(b, castagnoli)
	}
	f, err := os.OpenFile(c.to[file], os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		_, err = f.Write(b)
		c.written <- f
	}
	return err
}

// flush takes all blocks that wait in one round. Many files share one sync.
func (c *bareCopy) flush() (err error) {
	for f := range c.written {
		round := []*os.File{f}
		for range len(c.written) {
			round = append(round, <-c.written)
		}
		many := c.each <= bareBlock
		if many {
			syscall.Sync()
		}
		done := map[string]bool{}
		for _, f := range round {
			if !done[f.Name()] {
				if !many {
					err = errors.Join(err, dataSync(f))
				}
				_ = dropCache(f, 0) // only a hint
			}
			done[f.Name()], err = true, errors.Join(err, f.Close())
		}
	}
	return err
}

package cli

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"ottla/internal/client"
)

// progressBar redraws one line on a terminal. Elsewhere it prints a line now and then.
type progressBar struct {
	out      io.Writer
	terminal bool
	last     time.Time
	width    int // of the line on the terminal
}

func newProgressBar(out io.Writer) *progressBar {
	b := &progressBar{out: out, last: time.Now()}
	if file, ok := out.(*os.File); ok {
		info, err := file.Stat()
		b.terminal = err == nil && info.Mode()&fs.ModeCharDevice != 0
	}
	return b
}

// show is count for offsets.
func (b *progressBar) show(done, total int64) { b.count(done, total, "offset") }

// count shows how many things of a kind are done.
func (b *progressBar) count(done, total int64, kind string) {
	const cells = 30
	pause := 10 * time.Second
	if b.terminal {
		pause = 100 * time.Millisecond
	}
	if total == 0 || time.Since(b.last) < pause {
		return
	}
	b.last = time.Now()
	line := fmt.Sprintf("[%-*s] %3d%%  %d of %s", cells, strings.Repeat("#", int(cells*done/total)), 100*done/total, done, client.CountOf(total, kind))
	if b.terminal {
		b.width = max(b.width, len(line))
		fmt.Fprintf(b.out, "%-*s\r", b.width, line)
	} else {
		fmt.Fprintln(b.out, line)
	}
}

// ofManifest is a manifest.Options.Progress. It leaves the line empty between two kinds of work.
func (b *progressBar) ofManifest(done, total int, kind string) {
	if done < total {
		b.count(int64(done), int64(total), kind)
	} else {
		b.erase()
	}
}

func (b *progressBar) erase() {
	if b.width > 0 {
		fmt.Fprintf(b.out, "%*s\r", b.width, "")
		b.width = 0
	}
}

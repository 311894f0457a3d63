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

func (b *progressBar) show(done, total int64) {
	const cells = 30
	pause := 10 * time.Second
	if b.terminal {
		pause = 100 * time.Millisecond
	}
	if total == 0 || time.Since(b.last) < pause {
		return
	}
	b.last = time.Now()
	line := fmt.Sprintf("[%-*s] %3d%%  %d of %s", cells, strings.Repeat("#", int(cells*done/total)), 100*done/total, done, client.CountOf(total, "offset"))
	if b.terminal {
		b.width = len(line)
		fmt.Fprint(b.out, line, "\r")
	} else {
		fmt.Fprintln(b.out, line)
	}
}

func (b *progressBar) erase() {
	if b.width > 0 {
		fmt.Fprintf(b.out, "%*s\r", b.width, "")
		b.width = 0
	}
}

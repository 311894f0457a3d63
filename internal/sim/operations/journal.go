package operations

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// journal is the log of a run. The nodes write to it too.
type journal struct {
	// commands has the lines of the operator.
	commands []string

	mu   sync.Mutex
	text strings.Builder
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

func (j *journal) logf(format string, args ...any) {
	fmt.Fprintf(j, "%s %s\n", time.Now().UTC().Format("01-02T15:04:05.000"), fmt.Sprintf(format, args...))
}

// command notes a line of the operator's shell.
func (j *journal) command(format string, args ...any) {
	j.commands = append(j.commands, fmt.Sprintf(format, args...))
	j.logf("$ "+format, args...)
}

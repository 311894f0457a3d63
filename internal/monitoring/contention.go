package monitoring

import (
	"fmt"
	"net/http"
	"net/http/pprof"
	"runtime"
	"strconv"
	"sync"
)

// Sampling rates and maximum duration of contention profiles.
const (
	// mutexFraction samples one in this many mutex waits.
	mutexFraction = 10
	// blockRate samples every wait of at least this many ns. Shorter waits are sampled in
	// proportion to their length.
	blockRate = 10_000
	// maxContentionSeconds bounds a profile, in seconds.
	maxContentionSeconds = 60
)

// contention is a profile that slows down the whole process, so it is normally off. A
// request enables it for its duration and returns the events of that period.
//
//	GET /debug/pprof/mutex?seconds=N   waits for mutexes, 1 ≤ N ≤ maxContentionSeconds
//	GET /debug/pprof/block?seconds=N   waits of any kind: channels, selects, mutexes
//
// Concurrent requests share the profile, and the last to finish disables it. The
// runtime settings are process-wide, so the two contention values are global.
type contention struct {
	name    string // Go's name for the profile
	turnOn  func() (turnOff func())
	mu      sync.Mutex
	users   int
	turnOff func()
}

var (
	mutexContention = contention{name: "mutex", turnOn: func() func() {
		before := runtime.SetMutexProfileFraction(-1)
		if before > 0 {
			return func() {} // already enabled elsewhere in the process
		}
		runtime.SetMutexProfileFraction(mutexFraction)
		return func() { runtime.SetMutexProfileFraction(0) }
	}}
	blockContention = contention{name: "block", turnOn: func() func() {
		runtime.SetBlockProfileRate(blockRate)
		return func() { runtime.SetBlockProfileRate(0) }
	}}
)

func (c *contention) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.users++
	if c.users == 1 {
		c.turnOff = c.turnOn()
	}
}

func (c *contention) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.users--
	if c.users == 0 {
		c.turnOff()
	}
}

func (c *contention) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if n, err := strconv.Atoi(r.URL.Query().Get("seconds")); err != nil || n < 1 || n > maxContentionSeconds {
		http.Error(w, fmt.Sprintf("the %s profile is off but for the time of a request: ask for /debug/pprof/%s?seconds=N with N from 1 to %d", c.name, c.name, maxContentionSeconds), http.StatusBadRequest)
		return
	}
	c.begin()
	defer c.end()
	pprof.Handler(c.name).ServeHTTP(w, r)
}

package main

import (
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed overlay
var additions embed.FS

// added maps the files that the overlay adds to Go's source to their content in
// the folder overlay.
var added = map[string]string{
	"runtime/sim.go":               "runtime.go.txt",
	"sync/sim.go":                  "sync.go.txt",
	"internal/runtime/maps/sim.go": "maps.go.txt",
}

// edit replaces text in a source file. "@" in with stands for the text
// that was found. No edit adds a line, so stack traces keep their line numbers.
type edit struct {
	file, find, with string
	all              bool // the text may occur more than once
}

var runtimeEdits = []edit{
	// The seed chooses the goroutine that runs next.
	{file: "runtime/proc.go", find: "func runqput(pp *p, gp *g, next bool) {", with: "@ if gp.bubble != nil && gp != sim.current.ptr() { sim.ready.add(gp); return }"},
	{file: "runtime/proc.go", find: "// global runq\n", with: "if sched.runq.empty() { if gp := simNext(); gp != nil { return gp, false, false } } @"},
	{file: "runtime/synctest.go", find: "if wasRunning == isRunning && totalDelta == 0 {", with: "simStatus(gp, newval, isRunning); @"},

	// A goroutine, also that of a timer, belongs to the process of its creator.
	{file: "runtime/runtime2.go", find: "bubble  *synctestBubble", with: "@; simProcess, simLocks int32; simLocal any"},
	{file: "runtime/proc.go", find: "newg.bubble = callergp.bubble", with: "@; newg.simProcess, newg.simLocks, newg.simLocal = callergp.simProcess, 0, nil"},
	{file: "runtime/time.go", find: "\tisFake bool", with: "@; simProcess int32"},
	{file: "runtime/time.go", find: "t.timer.init(nil, nil)", with: "@; t.simProcess = getg().simProcess"},
	{file: "runtime/time.go", find: "gp.bubble = bubble", with: "@; gp.simProcess = t.simProcess"},

	// Time passes while a goroutine waits for any other goroutine.
	{file: "runtime/runtime2.go", find: "var isIdleInSynctest = [len(waitReasonStrings)]bool{", with: "@ " +
		"waitReasonSyncMutexLock: true, waitReasonSyncRWMutexLock: true, waitReasonSyncRWMutexRLock: true, " +
		"waitReasonSyncWaitGroupWait: true, waitReasonChanReceive: true, waitReasonChanSend: true, waitReasonSelect: true,"},
	{file: "runtime/sema.go", find: "func internal_sync_nanotime() int64 {", with: "@ if b := getg().bubble; b != nil { return b.now }"},
	{file: "sync/mutex.go", find: "func (m *Mutex) Lock() {", with: "@ simLock()"},
	{file: "sync/mutex.go", find: "func (m *Mutex) Unlock() {", with: "@ simUnlock()"},

	// The seed gives all random numbers.
	{file: "runtime/rand.go", find: "globalRand.state.Init(*seed)", with: "clear(seed[:]); @"},
	{file: "runtime/rand.go", find: "mp.cheaprand = rand()", with: "mp.cheaprand = seed[0]"},
	{file: "math/rand/rand.go", find: "runtime_rand runtime.rand", with: "runtime_rand runtime.simDraw"},
	{file: "math/rand/v2/rand.go", find: "runtime_rand runtime.rand", with: "runtime_rand runtime.simDraw"},
	{file: "runtime/select.go", find: "cheaprandn(uint32(norder + 1))", with: "uint32(simDraw()) % uint32(norder+1)"},
	{file: "runtime/time.go", find: "t.rand = cheaprand()", with: "t.rand = uint32(simRand())"},
	// Seeds of hashes use up no numbers, so that a log line with a map changes no run.
	{file: "runtime/rand.go", find: "func rand() uint64 {", with: "@ if getg().bubble != nil { return simPeek() }"},
	{file: "runtime/rand.go", find: "func maps_rand() uint64 {", with: "@ return simPeek()"},

	// The program sees neither addresses nor the garbage collector. A select starts
	// its timers in the order of sortkey, which decides between timers of one moment.
	{file: "runtime/chan.go", find: "bubble   *synctestBubble", with: "@; simID uintptr"},
	{file: "runtime/chan.go", find: "c.dataqsiz = uint(size)", with: "@; c.simID = sim.channels.Add(1)"},
	{file: "runtime/select.go", find: "func (c *hchan) sortkey() uintptr {", with: "@ return c.simID"},
	{file: "internal/runtime/maps/map.go", find: "typ.Hasher(", with: "simHash(typ, ", all: true},
	{file: "internal/runtime/maps/table.go", find: "typ.Hasher(", with: "simHash(typ, ", all: true},
	{file: "internal/runtime/maps/runtime.go", find: "typ.Hasher(", with: "simHash(typ, ", all: true},
	{file: "internal/runtime/maps/runtime_fast64.go", find: "typ.Hasher(", with: "simHash(typ, ", all: true},
	{
		file: "internal/runtime/maps/table.go", find: "func (t *table) split(typ *abi.MapType, m *Map) {",
		with: `@ if simHasAddress(typ.Key) { fatal("a map with pointers as keys is too large for the simulation") }`,
	},
	// Such a map has one table. The table is larger, and does not grow for deleted keys.
	{file: "internal/runtime/maps/table.go", find: "const maxTableCapacity = 1024", with: "const maxTableCapacity = 8192"},
	{
		file: "internal/runtime/maps/table.go", find: "newCapacity := 2 * t.capacity",
		with: "@; if simHasAddress(typ.Key) && t.used < t.capacity/2 { newCapacity = t.capacity }",
	},
	{file: "sync/pool.go", find: "func poolCleanup() {", with: "@ return"},
	{file: "runtime/debug/garbage.go", find: "func FreeOSMemory() {", with: "@ return"},

	// Speed: a heap of huge pages, stacks that seldom grow, and no statistics of the scheduler.
	{file: "runtime/mem_linux.go", find: "if debug.disablethp != 0 {", with: "sysHugePageOS(v, n); @"},
	{file: "runtime/stack.go", find: "func gcComputeStartingStackSize() {", with: "@ return"},
	{file: "runtime/stack.go", find: "var startingStackSize uint32 = fixedStack", with: "@ * 8"},
	{file: "runtime/proc.go", find: "newg = malg(stackMin)", with: "newg = malg(int32(startingStackSize))"},
	{file: "runtime/proc.go", find: "if !gp.tracking {", with: "if true {"},

	// Speed: there is one P, so what only its holder touches needs no atomic instructions.
	{file: "runtime/proc.go", find: "func wakep() {", with: "@ if sim.current != 0 && getg().m.p != 0 { return }"},
	{file: "runtime/lock_spinbit.go", find: "func lock2(l *mutex) {", with: "@ if l.key == simSolo { acquirem(); return }"},
	{file: "runtime/lock_spinbit.go", find: "func unlock2(l *mutex) {", with: "@ if l.key == simSolo { releasem(getg().m); return }"},
	{file: "runtime/chan.go", find: "c.bubble = b\n", with: "c.bubble, c.lock.key = b, simSolo\n"},
	{file: "runtime/time.go", find: "\n\t\tt.isFake = true", with: "@; t.mu.key, t.sendLock.key = simSolo, simSolo"},
	{file: "runtime/synctest.go", find: "bubble.now = synctestBaseTime", with: "@; bubble.mu.key, bubble.timers.mu.key = simSolo, simSolo"},
	{file: "internal/sync/mutex.go", find: "if atomic.CompareAndSwapInt32(&m.state, 0, mutexLocked) {", with: "if m.state == 0 { m.state = mutexLocked"},
	{file: "internal/sync/mutex.go", find: "new := atomic.AddInt32(&m.state, -mutexLocked)", with: "m.state -= mutexLocked; new := m.state"},
}

// applyEdits returns the changed files of src. An edit that no longer applies is an error.
func applyEdits(src fs.FS, edits []edit) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range edits {
		if files[e.file] == "" {
			text, err := fs.ReadFile(src, e.file)
			if err != nil {
				return nil, err
			}
			files[e.file] = string(text)
		}
		if n := strings.Count(files[e.file], e.find); n == 0 || n > 1 && !e.all {
			return nil, fmt.Errorf("%s has %q %d times", e.file, e.find, n)
		}
		files[e.file] = strings.ReplaceAll(files[e.file], e.find, strings.ReplaceAll(e.with, "@", e.find))
	}
	return files, nil
}

// runtimeOverlay returns the changed and added files for src, the folder src of GOROOT.
func runtimeOverlay(src fs.FS) (map[string]string, error) {
	files, err := applyEdits(src, runtimeEdits)
	if err != nil {
		return nil, fmt.Errorf("%w: adapt internal/sim/driver/overlay.go to this Go version", err)
	}
	for name, source := range added {
		text, err := additions.ReadFile("overlay/" + source)
		if err != nil {
			return nil, err
		}
		files[name] = string(text)
	}
	return files, nil
}

// goSource returns the folder src of the go command's GOROOT.
func goSource() (string, error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	return filepath.Join(strings.TrimSpace(string(root)), "src"), err
}

// layer is the part of an overlay that replaces files below one folder.
type layer struct {
	root  string
	files func(root fs.FS) (map[string]string, error)
}

// writeOverlay writes the layers into dir. It returns the file for the go command's -overlay.
func writeOverlay(dir string, layers ...layer) (index string, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for _, l := range layers {
		files, err := l.files(os.DirFS(l.root))
		if err != nil {
			return "", err
		}
		for name, text := range files {
			path := filepath.Join(dir, strings.ReplaceAll(name, "/", "-")+".txt")
			replace[filepath.Join(l.root, name)] = path
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				return "", err
			}
		}
	}
	index = filepath.Join(dir, "overlay.json")
	return index, writeJSON(index, map[string]any{"Replace": replace})
}

// build compiles the worker with the overlay into the file binary. The overlay
// is written beside it.
func build(binary string) error {
	src, err := goSource()
	if err != nil {
		return err
	}
	index, err := writeOverlay(filepath.Join(filepath.Dir(binary), "overlay"), layer{src, runtimeOverlay}, layer{"internal", nodeOverlay})
	if err != nil {
		return err
	}
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-gcflags=all=-dwarf=false", "-ldflags=-w",
		"-tags=sim", "-overlay", index, "-o", binary, "ottla/internal/sim/worker")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the worker: %w\n%s", err, out)
	}
	return nil
}

func writeJSON(path string, v any) error {
	text, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

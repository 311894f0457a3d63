//go:build sim

// Worker runs one plan of the simulator. It reads the plan from stdin and writes
// the result to stdout, both as JSON. The logs of the nodes go to stderr. It
// links only with the runtime overlay, so the driver builds it.
package main

import (
	crand "crypto/rand"
	"encoding/binary"
	"encoding/json"
	"flag"
	"log"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	_ "unsafe" // for go:linkname

	"ottla/internal/sim"
	"ottla/internal/sim/mutant"
	"ottla/internal/sim/plan"
	"ottla/internal/xsync"
)

//go:linkname run runtime.simRun
func run(seed, napOdds uint64, f func())

//go:linkname enter runtime.simEnter
func enter(process int)

//go:linkname freeze runtime.simFreeze
func freeze(process int, frozen bool)

//go:linkname local runtime.simLocal
func local() *any

//go:linkname callers runtime.simCallers
func callers(pcs []uintptr)

func main() {
	verbose := flag.Bool("v", false, "also log what clients do, and all goroutines after a violation")
	profile := flag.String("cpuprofile", "", "write a CPU profile to this file")
	flag.Parse()
	var p plan.Plan
	if err := json.NewDecoder(os.Stdin).Decode(&p); err != nil {
		log.Fatal(err)
	}
	if *profile != "" {
		f, err := os.Create(*profile)
		if err == nil {
			err = pprof.StartCPUProfile(f)
		}
		if err != nil {
			log.Fatal(err)
		}
	}
	runtime.MemProfileRate = 0
	mutant.Enable(p.Mutant)
	xsync.Local, xsync.Callers = local, callers
	xsync.WrongOrder = func(message string) { log.Fatalf("\nfatal error: %s\n%s", message, debug.Stack()) }
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], p.Seed)
	crand.Reader = rand.NewChaCha8(key) // etcd/raft draws its election timeouts here
	// The goroutines of killed nodes never end, so the bubble cannot.
	done := make(chan struct{})
	go run(p.Seed, p.NapOdds, func() {
		result := sim.Run(p, sim.Runtime{Enter: enter, Freeze: freeze, Log: os.Stderr, Verbose: *verbose})
		if *verbose && result.Violated != "" {
			_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 2) // there is no other place to report to
		}
		if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
			log.Fatal(err)
		}
		close(done)
		for {
			runtime.Gosched() // keeps the other goroutines of the bubble from running
		}
	})
	<-done
	pprof.StopCPUProfile()
}

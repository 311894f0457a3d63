package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// useCores limits this process, and those that it starts, to n of its cores.
func useCores(n int) (restore func(), _ error) {
	var all, some unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return nil, err
	}
	if all.Count() < n {
		return nil, fmt.Errorf("this process may use only %d", all.Count())
	}
	for core := 0; some.Count() < n; core++ {
		if all.IsSet(core) {
			some.Set(core)
		}
	}
	return func() { _ = setAffinity(&all) }, setAffinity(&some) // the same call has just worked
}

// setAffinity visits the threads twice, because one that starts meanwhile may inherit the old cores.
func setAffinity(cores *unix.CPUSet) error {
	defer runtime.SetDefaultGOMAXPROCS()
	return errors.Join(setAffinityOfThreads(cores), setAffinityOfThreads(cores))
}

func setAffinityOfThreads(cores *unix.CPUSet) error {
	threads, err := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name()) // each name is a number
		if failed := unix.SchedSetaffinity(id, cores); !errors.Is(failed, unix.ESRCH) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

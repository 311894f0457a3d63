//go:build !linux

package main

import (
	"errors"
	"os"
)

func dropCache(*os.File, int64) error { return errors.ErrUnsupported }

func dataSync(f *os.File) error { return f.Sync() }

func diskStat(string) string { return "" }

const directWrites = os.O_SYNC

func syncFileSystem(*os.File) error { return errors.ErrUnsupported }

func startWriteBack(*os.File) error { return errors.ErrUnsupported }

// Package year tests that a cluster is as well after a year as on its first day:
//
//	make year
//
// Three nodes and a standby run on real files in virtual time, with all retentions, expiries and
// intervals of upkeep divided by one factor (scale_test.go). Teams come and go beside a steady
// load. After each third of the year the test measures, and it fails if a figure keeps growing
// that growth_test.go does not list.
//
// Start reading at TestYear.
package year

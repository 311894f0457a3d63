// Package examples runs the programs in examples/ against the real binary, as their README says.
package examples

package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"
)

// The size of a plot in characters.
const plotWidth, plotHeight = 72, 8

// printReport prints the plots, the comparison and the verdict. failure is nil if the run has passed.
func printReport(w io.Writer, samples []sample, l *load, failure error) {
	if len(samples) < 4 {
		fmt.Fprintln(w, "\nThe run was too short for a plot.")
	} else {
		for _, figure := range []int{ackMedian, ackP99, readP99, resident, diskUse} {
			plot(w, samples, figure)
		}
		compareQuarters(w, samples)
	}
	fmt.Fprintf(w, "\n%d records were acknowledged.\n", l.acked.Load())
	for _, r := range l.readers {
		fmt.Fprintf(w, "Checked by %s, which reads %s: %d.\n", r.name, strings.Join(r.topics, ", "), r.count.Load())
	}
	fmt.Fprintf(w, "Reads of the whole compacted topic: %d. Errors after which a client went on: %d.\n", l.rereads.Load(), l.clientErrors.Load())
	if failure != nil {
		fmt.Fprintf(w, "FAILED:\n%v\n", failure)
		return
	}
	fmt.Fprintln(w, "PASSED: no record was lost, duplicated, reordered or changed, and the nodes' files are valid.")
}

// measured returns the values of a figure in ascending order, without those that are NaN.
func measured(samples []sample, figure int) (values []float64) {
	for _, s := range samples {
		if !math.IsNaN(s[figure]) {
			values = append(values, s[figure])
		}
	}
	slices.Sort(values)
	return values
}

// summary returns the median and the highest value of a figure, or NaN.
func summary(samples []sample, figure int) (median, highest float64) {
	values := measured(samples, figure)
	if len(values) == 0 {
		return math.NaN(), math.NaN()
	}
	return values[len(values)/2], values[len(values)-1]
}

// part returns the samples of one of several equal parts of the run's time.
func part(samples []sample, index, parts int) []sample {
	length := samples[len(samples)-1][seconds] / float64(parts)
	return slices.DeleteFunc(slices.Clone(samples), func(s sample) bool {
		return min(int(math.Ceil(s[seconds]/length))-1, parts-1) != index
	})
}

// plot draws a figure over time. Each column is the median of its samples.
func plot(w io.Writer, samples []sample, figure int) {
	columns, top := make([]float64, min(plotWidth, len(samples)/2)), 0.0
	for i := range columns {
		columns[i], _ = summary(part(samples, i, len(columns)), figure)
		if columns[i] > top {
			top = columns[i]
		}
	}
	fmt.Fprintf(w, "\n%s\n", figureNames[figure])
	eighths := []rune(" ▁▂▃▄▅▆▇█")
	for row := plotHeight; row > 0; row-- {
		line := []rune(strings.Repeat(" ", len(columns)))
		for i, value := range columns {
			if value > 0 {
				filled := int(math.Ceil(value/top*plotHeight*8)) - (row-1)*8
				line[i] = eighths[min(max(filled, 0), 8)]
			}
		}
		fmt.Fprintf(w, "%9.1f ┤%s\n", top*float64(row)/plotHeight, strings.TrimRight(string(line), " "))
	}
	end := time.Duration(samples[len(samples)-1][seconds]) * time.Second
	fmt.Fprintf(w, "%9d └%s %v\n", 0, strings.Repeat("─", len(columns)), end)
}

func compareQuarters(w io.Writer, samples []sample) {
	const columns = "%-26s %10s %10s %10s %10s %10s\n"
	fmt.Fprintf(w, "\n%-26s %21s %21s %10s\n", "", "first quarter", "last quarter", "change of")
	fmt.Fprintf(w, columns, "", "median", "highest", "median", "highest", "the median")
	first, last := part(samples, 0, 4), part(samples, 3, 4)
	for figure := recordRate; figure < figureCount; figure++ {
		firstMedian, firstHighest := summary(first, figure)
		lastMedian, lastHighest := summary(last, figure)
		fmt.Fprintf(w, "%-26s %10.1f %10.1f %10.1f %10.1f %+8.0f %%\n",
			figureNames[figure], firstMedian, firstHighest, lastMedian, lastHighest, 100*(lastMedian/firstMedian-1))
	}
}

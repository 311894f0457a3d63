package facts

import "time"

// LagHistory is the last hour of a group's lag, as its coordinator has sampled it.
type LagHistory struct {
	// Samples begins with the oldest.
	Samples []LagSample `json:"samples"`
}

// LagSample is the lag of a group at one time, over all its partitions.
type LagSample struct {
	Time time.Time `json:"time"`
	Lag  int64     `json:"lag"`
}

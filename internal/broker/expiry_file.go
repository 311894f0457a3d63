package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"time"

	"ottla/internal/datadir"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/wallclock"
)

// expiryState is the content of logfile.ExpiryFile. It keeps a restart from deleting what the last
// process kept. The start owns it, and then the comparison of the clocks.
type expiryState struct {
	// Settings are those of config.Broker.ForNextStart.
	Settings map[string]string `json:"settings,omitempty"`
	// Limits are those of config.Broker.LimitsForNextStart.
	Limits map[string]string `json:"limits,omitempty"`
	// Agreed are those of config.Broker.Agreed.
	Agreed map[string]string `json:"agreed,omitempty"`
	// Clock is a recent reading while the wall clock is in doubt.
	Clock wallclock.Reading `json:"clock,omitzero"`
	// Time is a recent time of expiry in ms.
	Time int64 `json:"time,omitzero"`

	verified bool // the file has a checksum, which earlier releases do not write
}

// serves tells whether a saved state is close enough to the present one.
func (s expiryState) serves(now expiryState) bool {
	recent := func(ageMs int64, limit time.Duration) bool { return ageMs >= 0 && ageMs < limit.Milliseconds() }
	return s.verified && maps.Equal(s.Settings, now.Settings) && maps.Equal(s.Limits, now.Limits) && maps.Equal(s.Agreed, now.Agreed) &&
		recent(now.Clock.Wall-s.Clock.Wall, 30*time.Second) && recent(now.Time-s.Time, time.Hour)
}

func (n *Node) expiryPath() string { return filepath.Join(n.static.MetadataLogDir, logfile.ExpiryFile) }

// loadExpiry lets a node of a cluster start without a damaged file, like a new node: nothing expires
// there until the other nodes confirm its clock and its settings. A single node has nobody to ask.
func (n *Node) loadExpiry(context.Context) error {
	text, err := vfs.ReadFile(n.env.FS, n.expiryPath())
	if err == nil {
		if n.savedExpiry.verified, err = logfile.CheckJSON(text); err == nil {
			err = json.Unmarshal(text, &n.savedExpiry)
		}
		if err != nil && !n.static.Standalone() {
			n.repairs.Note(n.expiryPath(), err.Error()+"; the node compares its clock and its retention with the other nodes, and writes the file again")
			n.savedExpiry, err = expiryState{}, nil
		}
	}
	if vfs.IgnoreNotExist(err) != nil {
		return datadir.Problem{
			Err:    fmt.Errorf("%s cannot be read: %w", n.expiryPath(), err),
			Remedy: "check the clock and the settings of retention, then delete the file",
		}
	}
	cfg := n.static.After(n.savedExpiry.Settings)
	if n.static.BrokerRole {
		cfg = cfg.Following(n.savedExpiry.Limits).WithAgreed(n.savedExpiry.Agreed)
	}
	n.config.Store(cfg)
	n.wall.Resume(n.savedExpiry.Clock)
	n.wall.Follow(n.savedExpiry.Time)
	return nil
}

// saveExpiry writes the file if it is out of date. After a failure the next call tries again.
func (n *Node) saveExpiry() {
	cfg := n.config.Load()
	next := expiryState{
		Settings: cfg.ForNextStart(), Limits: cfg.LimitsForNextStart(n.static), Agreed: cfg.Agreed(),
		Time: cmp.Or(n.wall.Expiry(), n.savedExpiry.Time), verified: true,
	}
	if r := n.wall.Reading(); r.Wall != r.Believed {
		next.Clock = r
	}
	if n.savedExpiry.serves(next) {
		return
	}
	text, err := json.Marshal(next)
	if err == nil {
		err = vfs.WriteFileAtomic(n.env.FS, n.expiryPath(), logfile.WithJSONChecksum(text), 0o644)
	}
	if err != nil {
		n.env.Log.Warn("the next start may not notice a wrong clock or a missing setting of retention", "error", err)
		return
	}
	n.savedExpiry = next
}

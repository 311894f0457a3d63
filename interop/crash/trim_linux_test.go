package crash

import (
	"os/exec"
	"path/filepath"
	"testing"

	"ottla/interop/target"
)

// TestPowerLossAfterTrim cuts the power right after an acknowledged DeleteRecords.
func TestPowerLossAfterTrim(t *testing.T) {
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	w := &powerWorld{disk: target.NewDisk(t), acked: map[position]string{}}
	w.broker = target.Start(t, target.Options{Kind: target.Ottla, Dir: filepath.Join(w.disk.Dir, "data"), Set: []string{smallJournal}})
	writeRounds(t, w.broker.Addr, 20, w.acked)
	ottla := func(args ...string) []byte {
		out, err := exec.CommandContext(patient(t), binary, append(args, "-b", w.broker.Addr)...).Output()
		if err != nil {
			t.Fatalf("ottla %v: %v", args, err)
		}
		return out
	}
	if len(ottla("consume", "journal", "-e")) == 0 {
		t.Fatal("no records before the trim")
	}
	ottla("topic", "trim", "journal", "--before", "end", "--execute")
	if err := w.disk.Cut(w.broker.PID()); err != nil {
		t.Fatal(err)
	}
	w.broker.Kill()
	w.powerOn(t)
	if out := ottla("consume", "journal", "-e"); len(out) > 0 {
		t.Errorf("deleted records are back: %.100q", out)
	}
}

package operations

// falseAlarm fails over while the application stays, and undoes that. The model does not change,
// so the next move shows whether the standby is right again.
func (w *world) falseAlarm(c choice) bool {
	if !w.standby.follows() {
		return false
	}
	f := w.newFailover(c)
	if c.IntN(2) == 0 {
		w.disturbLink(c)
		w.extraRound()
	}
	f.open()
	f.warn()
	w.extraRound()
	w.mendLink()
	w.mirror("resume", "")
	w.catchUp()
	return true
}

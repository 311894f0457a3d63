package broker

import "context"

// epochAfterLoss is the previous broker epoch of a broker that may have lost flushed records.
// No registration has it, so the controller takes the broker out of ISR and ELR (R11).
// With -1 it would trust ottla.durability=fsync.
const epochAfterLoss = 0

// lossReported follows the registration.
func (n *Node) lossReported(context.Context) error {
	n.storage.LossReported()
	return nil
}
